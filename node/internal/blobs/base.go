package blobs

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"choir.example/internal/job/shadow"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// A job's base is the model that the node last trained from. The next model is downloaded as a diff
// from it. On disk, the base is a whole model, called the checkpoint, and a log of the diffs that
// the node has applied since. A round thus writes only its diff.
const (
	baseFile  = "base"
	diffsFile = "diffs"
	// maxLoggedDiffs limits the work of rebuilding the base after a restart.
	maxLoggedDiffs = 16
)

// base describes a job's base. It is the content of baseFile.
type base struct {
	id []byte // nil if the job has no base
	// frozen is the size in bytes of the untrained tensors, which are at the end of the model file.
	frozen uint64
	// earlier holds the ids of the models to which the logged diffs apply, starting with the
	// checkpoint. It is empty if the base is itself the checkpoint.
	earlier [][]byte
	logged  uint64 // bytes of these diffs
}

func (b base) encode() []byte {
	record := binary.AppendUvarint(slices.Clone(b.id), b.frozen)
	if len(b.earlier) == 0 {
		return record
	}
	record = binary.AppendUvarint(record, b.logged)
	return append(record, slices.Concat(b.earlier...)...)
}

func decodeBase(record []byte) (b base) {
	if len(record) <= 32 {
		return b
	}
	b.id = record[:32]
	rest := bytes.NewBuffer(record[32:])
	// The record is authenticated, so the only possible error is its end, which gives zero.
	b.frozen, _ = binary.ReadUvarint(rest)
	b.logged, _ = binary.ReadUvarint(rest)
	b.earlier = slices.Collect(slices.Chunk(rest.Bytes(), 32))
	return b
}

// checkpoint returns the name of the checkpoint's file.
func (b base) checkpoint() string {
	if len(b.earlier) > 0 {
		return hex.EncodeToString(b.earlier[0])
	}
	return hex.EncodeToString(b.id)
}

// yields reports whether the checkpoint and the log can produce the model with the given id.
func (b base) yields(id []byte) bool {
	return bytes.Equal(b.id, id) ||
		slices.ContainsFunc(b.earlier, func(other []byte) bool { return bytes.Equal(other, id) })
}

// base returns the description of a job's base.
func (c *Cache) base(job string) base {
	if r := c.resident.of(job); r != nil {
		return r.base
	}
	record, _ := c.kept(job, keptTraining).Peek(baseFile)
	return decodeBase(record)
}

// baseOf returns the id of a cached model from which the task's model can be built by applying
// diffs. It returns nil if there is no such model.
func (c *Cache) baseOf(t *choirv1.Task) (id []byte) {
	if !t.Shadowed {
		return nil
	}
	return c.base(t.Key.GetJob()).id
}

// readCheckpoint returns a job's checkpoint, or nil. It may be truncated, so the caller must check
// the id of whatever it builds from it.
func (c *Cache) readCheckpoint(job string, b base) []byte {
	file, damage := c.kept(job, keptTraining).Peek(b.checkpoint())
	if damage >= 0 {
		return nil
	}
	return file
}

// rebuild is like readCheckpoint, but also applies the logged diffs.
func (c *Cache) rebuild(job string, b base) []byte {
	file := c.readCheckpoint(job, b)
	if file == nil || b.logged == 0 {
		return file
	}
	// The log is longer if the node was killed before it recorded the next base.
	diffs, _ := c.kept(job, keptTraining).Peek(diffsFile)
	if uint64(len(diffs)) < b.logged {
		return nil
	}
	file, err := shadow.Apply(file, diffs[:b.logged])
	if err != nil {
		return nil
	}
	return file
}

// findBase returns a job's base if it has the given id and is not a checkpoint, or else nil.
func (c *Cache) findBase(job string, id []byte) []byte {
	b := c.base(job)
	if b.logged == 0 || !bytes.Equal(b.id, id) {
		return nil
	}
	if file := c.rebuild(job, b); transport.HasID(file, id) {
		return file
	}
	return nil
}

// logDiffs appends the diffs that lead from the base to a task's model, which has the given size.
// It returns false if a new checkpoint is due instead.
func (c *Cache) logDiffs(t *choirv1.Task, b base, diffs []byte, size int) (next base, ok bool) {
	next = base{id: t.Model, frozen: b.frozen, earlier: append(slices.Clone(b.earlier), b.id),
		logged: b.logged + uint64(len(diffs))}
	if len(next.earlier) > maxLoggedDiffs || next.logged >= uint64(size) {
		return next, false
	}
	return next, c.keptFor(t).Write(diffsFile, int(b.logged), diffs)
}

// FrozenTensors returns the bytes of a job's frozen tensors, which training does not change. Every
// model file of the job ends with these bytes, so they need not be downloaded again. The result is
// nil if the job has no frozen tensors or they are not cached. The caller must check the id of the
// completed file.
func (c *Cache) FrozenTensors(job string) []byte {
	b := c.base(job)
	if b.frozen == 0 {
		return nil
	}
	file := c.readCheckpoint(job, b)
	return file[uint64(len(file))-min(b.frozen, uint64(len(file))):]
}
