// Package blobs downloads and caches the models, statistics and schemas that a node's tasks refer
// to, using as little traffic as possible. Fetcher gets a task's blobs, and Cache stores them on
// disk.
//
// Until a job ends, the node caches the blobs of its last training task, including the model. The
// next model can then be downloaded as a diff, or without its frozen tensors, which training does
// not change. The node also caches the model variants that its last evaluation task compared, which
// are called candidates. If memory allows, the model also stays there; see base.go.
//
// Files are named by blob id. If a file is damaged, or was not cached for lack of disk space, it is
// downloaded again.
package blobs

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"unicode/utf8"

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
	resident  residentSlot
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
// task, and another holds the model variants of the last evaluation task.
const (
	keptTraining   = "training"
	keptCandidates = "candidates"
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
	// A full disk may have left the model in memory without a directory.
	if m := c.resident.get(); m != nil && !slices.Contains(jobs, m.job) {
		jobs = append(jobs, m.job)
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
		if body = c.findBase(job, id); body != nil {
			return body, partial.Dir{}
		}
	}
	return nil, partial.Dir{}
}
