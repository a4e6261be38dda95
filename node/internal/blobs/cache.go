// Package blobs downloads and caches the models, statistics and schemas that a node's tasks refer
// to, using as little traffic as possible. Fetcher gets a task's blobs, and Cache stores them on
// disk.
//
// Until a job ends, the node caches the blobs of its last training task, including the model. The
// next model can then be downloaded as a diff, or without its frozen tensors, which training does
// not change. The node also caches the model variants that its last evaluation task compared, which
// are called candidates.
//
// Files are named by blob id. If a file is damaged, or was not cached for lack of disk space, it is
// downloaded again.
package blobs

import (
	"encoding/binary"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Cache stores blobs and unfinished transfers in a node's directory. It is safe for concurrent use.
type Cache struct {
	dir string
	box *seal.Box
	// resumable is the directory that holds unfinished transfers, large schemas and large model
	// headers. It is the zero value if the cache does not save these to disk.
	resumable partial.Dir
}

// NewCache returns the cache in a node's directory. If keepTransfers is false, unfinished transfers
// start from scratch after a restart.
func NewCache(dir string, box *seal.Box, keepTransfers bool) *Cache {
	c := &Cache{dir: dir, box: box}
	if keepTransfers {
		c.resumable = partial.In(dir, box)
	}
	return c
}

// Names of the subdirectories that hold unfinished transfers.
const (
	taskTransfers = "task" // downloads and uploads of the current task
	// the upload of a masked update, which may run concurrently with another task
	maskedTransfers = "masked"
)

// Transfers returns a directory for unfinished downloads and uploads. Each activity, such as
// fetching a release, has its own directory, which `owner` names.
func (c *Cache) Transfers(owner string) partial.Dir {
	return c.resumable.Sub("transfers").Sub(owner)
}

// TransfersFor returns the directory of a task's transfers.
func (c *Cache) TransfersFor(t *choirv1.Task) partial.Dir {
	if t.Grouped {
		return c.Transfers(maskedTransfers)
	}
	return c.Transfers(taskTransfers)
}

func (c *Cache) keptDir() string { return filepath.Join(c.dir, "kept") }

func jobDir(job string) string { return hex.EncodeToString([]byte(job)) }

// These are the names used in each job's cache. One directory holds the blobs of the last training
// task, and another holds the model variants of the last evaluation task. baseFile identifies the
// model that the node last trained from.
const (
	keptTraining   = "training"
	keptCandidates = "candidates"
	baseFile       = "base"
)

// kept returns one of the two directories that cache a job's blobs. Pass keptTraining as `part` for
// the blobs of training tasks, or keptCandidates for the blobs of evaluation tasks.
func (c *Cache) kept(job, part string) partial.Dir {
	return partial.In(filepath.Join(c.keptDir(), jobDir(job), part), c.box)
}

// keptFor returns the directory for a task's blobs.
func (c *Cache) keptFor(t *choirv1.Task) partial.Dir {
	if len(t.Candidates) > 0 {
		return c.kept(t.Key.GetJob(), keptCandidates)
	}
	return c.kept(t.Key.GetJob(), keptTraining)
}

// Jobs returns the names of the jobs that have cached blobs.
func (c *Cache) Jobs() (jobs []string) {
	entries, _ := os.ReadDir(c.keptDir())
	for _, e := range entries {
		if name, err := hex.DecodeString(e.Name()); err == nil && utf8.Valid(name) {
			jobs = append(jobs, string(name))
		}
	}
	return jobs
}

// Find looks for a blob in the caches of all jobs and returns its content and directory. body is
// nil if the blob is not cached.
func (c *Cache) Find(id []byte) (body []byte, in partial.Dir) {
	for _, job := range c.Jobs() {
		for _, part := range []string{keptTraining, keptCandidates} {
			in = c.kept(job, part)
			if body, _ = in.Peek(hex.EncodeToString(id)); body != nil && transport.HasID(body, id) {
				return body, in
			}
		}
	}
	return nil, partial.Dir{}
}

// recordBase records the id of a task's starting model, so that the next model can be downloaded as
// a diff. It also records the size in bytes of the model's frozen (untrained) tensors, which are at
// the end of the model file.
func (c *Cache) recordBase(t *choirv1.Task, file []byte, job *jobspec.Job) {
	frozen := 0
	if job != nil {
		frozen = shadow.FrozenBytes(file, job.Network)
	}
	c.keptFor(t).Write(baseFile, 0, binary.AppendUvarint(slices.Clone(t.Model), uint64(frozen)))
}

// base returns the id of the model that the node last trained from in a job, and the size in bytes
// of that model's frozen (untrained) tensors. id is nil if recordBase has not recorded a model.
func (c *Cache) base(job string) (id []byte, frozen uint64) {
	b, _ := c.kept(job, keptTraining).Peek(baseFile)
	if len(b) <= 32 {
		return nil, 0
	}
	frozen, _ = binary.Uvarint(b[32:])
	return b[:32], frozen
}

// baseOf returns the id of a cached model from which the task's model can be built by applying
// diffs. It returns nil if there is no such model.
func (c *Cache) baseOf(t *choirv1.Task) (id []byte) {
	if t.Shadowed {
		id, _ = c.base(t.Key.GetJob())
	}
	return id
}

// unverifiedBase returns the file of the model that the node last trained from in a job, or nil. It
// may be truncated, so the caller must check the id of whatever it builds from it.
func (c *Cache) unverifiedBase(job string, id []byte) []byte {
	file, damage := c.kept(job, keptTraining).Peek(hex.EncodeToString(id))
	if damage >= 0 {
		return nil
	}
	return file
}

// FrozenTensors returns the bytes of a job's frozen tensors, which training does not change. Every
// model file of the job ends with these bytes, so they need not be downloaded again. The result is
// nil if the job has no frozen tensors or they are not cached. The caller must check the id of the
// completed file.
func (c *Cache) FrozenTensors(job string) []byte {
	id, frozen := c.base(job)
	if frozen == 0 {
		return nil
	}
	file := c.unverifiedBase(job, id)
	return file[uint64(len(file))-min(frozen, uint64(len(file))):]
}
