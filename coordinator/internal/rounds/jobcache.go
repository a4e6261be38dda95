package rounds

import (
	"bytes"
	"context"
	"maps"
	"sync"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// jobCache caches the parsed specification of each running job.
type jobCache struct {
	config *Config
	state  func() *state.State // returns the latest applied state
	blobs  *blobs.Store        // holds the schemas that are too large for the Raft log

	mu    sync.Mutex // guards byJob
	byJob map[string]*cachedJob
}

type cachedJob struct {
	spec   []byte
	began  uint64
	done   chan struct{} // done is closed once parsed and err have been set.
	parsed *ParsedJob
	err    error
}

// get returns a job's parsed specification. The first call for a job may fetch its schema from
// another coordinator; concurrent calls wait for that result.
func (c *jobCache) get(j *state.Job) (*ParsedJob, error) {
	c.mu.Lock()
	known, ok := c.byJob[j.Name]
	if !ok || !bytes.Equal(known.spec, j.Spec) || known.began != j.Began {
		jobs := c.state().Jobs
		maps.DeleteFunc(c.byJob,
			func(name string, _ *cachedJob) bool { return jobs[name] == nil || jobs[name].Ended() })
		known, ok = &cachedJob{spec: j.Spec, began: j.Began, done: make(chan struct{})}, false
		c.byJob[j.Name] = known
	}
	c.mu.Unlock()
	if ok {
		<-known.done
		return known.parsed, known.err
	}
	defer close(known.done)
	if known.parsed, known.err = c.parseWithSchema(j.MustSpec()); known.err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.byJob, j.Name)
		return nil, known.err
	}
	known.parsed.Job = known.parsed.Since(j.Began)
	return known.parsed, nil
}

// schemaTimeout is the time limit for fetching a schema. The fetch does not use a caller's context,
// because several callers may be waiting for it.
const schemaTimeout = 20 * time.Second

// parseWithSchema parses a specification from the Raft log, first fetching its schema if that is
// stored as a blob.
func (c *jobCache) parseWithSchema(spec *choirv1.JobSpec) (*ParsedJob, error) {
	if jobspec.IsOutline(spec) {
		ctx, cancel := context.WithTimeout(context.Background(), schemaTimeout)
		defer cancel()
		schema, err := c.blobs.Get(ctx, state.Digest(spec.SchemaBlob))
		if err != nil {
			return nil, abandonf("cannot load schema %x: %v", spec.SchemaBlob, err)
		}
		jobspec.Fill(spec, schema)
	}
	return ParseJob(spec, c.config)
}
