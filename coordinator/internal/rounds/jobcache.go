package rounds

import (
	"bytes"
	"context"
	"maps"
	"sync"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// jobCache parses each running job once.
type jobCache struct {
	config *Config
	state  func() *state.State // the latest applied
	blobs  *blobs.Store        // has the schemas that are too large for the log

	mu    sync.Mutex // guards byJob
	byJob map[string]*cachedJob
}

type cachedJob struct {
	spec   []byte
	began  uint64
	done   chan struct{} // closed when the fields below are set
	parsed *ParsedJob
	err    error
}

// get parses a job's specification. The first call for a job may fetch its schema from
// another coordinator; concurrent calls share that work.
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

// schemaTimeout limits the fetch of a schema. Several calls wait for it, so none can cancel it.
const schemaTimeout = 20 * time.Second

// parseWithSchema parses a specification from the log.
func (c *jobCache) parseWithSchema(spec *choirv1.JobSpec) (*ParsedJob, error) {
	if jobspec.IsOutline(spec) {
		ctx, cancel := context.WithTimeout(context.Background(), schemaTimeout)
		defer cancel()
		schema, err := c.blobs.Get(ctx, state.Digest(spec.SchemaBlob))
		if err != nil {
			return nil, abandonf("schema %x is lost: %v", spec.SchemaBlob, err)
		}
		jobspec.Fill(spec, schema)
	}
	return ParseJob(spec, c.config)
}
