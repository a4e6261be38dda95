// Package blobs gets the models, statistics and schemas that tasks name, with as little traffic as
// it can.
//
// A node keeps what it has fetched for a job until the job ends: the model that it last trained
// from with what came along, and the candidates of the last evaluation. The next model may then
// come as differences, or without its frozen tensors. Files are named by their blob ids. One that
// is damaged, or had no room, is fetched again.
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

// Cache is the blobs and unfinished transfers in a node's directory. It is safe for concurrent use.
type Cache struct {
	dir       string
	box       *seal.Box
	resumable partial.Dir // has transfers and catalogues; zero if they are not kept
}

// NewCache returns the cache in a node's directory. Unless it keeps transfers, they begin again
// after a restart.
func NewCache(dir string, box *seal.Box, keepTransfers bool) *Cache {
	c := &Cache{dir: dir, box: box}
	if keepTransfers {
		c.resumable = partial.In(dir, box)
	}
	return c
}

// Owners of transfers.
const (
	taskTransfers   = "task"   // the task under way
	maskedTransfers = "masked" // the upload of a masked payload, which may run beside a task
)

// Transfers returns the directory of one owner's transfers, such as a release's.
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

// Directories of a job's kept blobs, and the file that names the model last trained from.
const (
	keptTraining   = "training"
	keptCandidates = "candidates"
	baseFile       = "base"
)

// kept returns one directory of a job's kept blobs.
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

// Jobs returns the names of the jobs with kept blobs.
func (c *Cache) Jobs() (jobs []string) {
	entries, _ := os.ReadDir(c.keptDir())
	for _, e := range entries {
		if name, err := hex.DecodeString(e.Name()); err == nil && utf8.Valid(name) {
			jobs = append(jobs, string(name))
		}
	}
	return jobs
}

// Find returns a blob that any job has kept, and its directory. body is nil if there is none.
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

// recordBase records the model that a task trains from: its id, and how many bytes at its end no
// round changes.
func (c *Cache) recordBase(t *choirv1.Task, file []byte, job *jobspec.Job) {
	frozen := 0
	if job != nil {
		frozen = shadow.FrozenBytes(file, job.Network)
	}
	c.keptFor(t).Write(baseFile, 0, binary.AppendUvarint(slices.Clone(t.Model), uint64(frozen)))
}

// base returns what recordBase last recorded for a job. id is nil if there is nothing.
func (c *Cache) base(job string) (id []byte, frozen uint64) {
	b, _ := c.kept(job, keptTraining).Peek(baseFile)
	if len(b) <= 32 {
		return nil, 0
	}
	frozen, _ = binary.Uvarint(b[32:])
	return b[:32], frozen
}

// baseOf returns the id of the model from which differences may lead to a task's, nil if there is
// none.
func (c *Cache) baseOf(t *choirv1.Task) (id []byte) {
	if t.Shadowed {
		id, _ = c.base(t.Key.GetJob())
	}
	return id
}

// FrozenTensors returns the bytes that all models of a job end with, as far as the node knows.
func (c *Cache) FrozenTensors(job string) []byte {
	id, frozen := c.base(job)
	if frozen == 0 {
		return nil
	}
	file, _ := c.Find(id)
	return file[uint64(len(file))-min(frozen, uint64(len(file))):]
}
