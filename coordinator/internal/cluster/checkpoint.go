package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"

	"choir.example/internal/state"

	"go.etcd.io/bbolt"
)

// keyCheckpoint is the key of the checkpoint in the stable store.
const keyCheckpoint = "Checkpoint"

// checkpoint records the audit log that resulted from applying the Raft log up to an index. A later
// start must reach the same audit log; see [Replica.Load].
//
// Every write of log entries also saves the checkpoint of the latest state, which costs no further
// sync. Only a decision gets a write of its own; see isDecision.
type checkpoint struct {
	index  uint64 // Raft index of the last command applied
	size   uint64 // number of audit records
	root   [32]byte
	writer string // the version of choir that applied the command
}

func checkpointOf(s *state.State, writer string) checkpoint {
	return checkpoint{index: s.Index, size: s.Log.Size(), root: s.Log.Root(), writer: writer}
}

// encode returns the index and the size as big-endian integers, followed by the root and the
// writer.
func (c checkpoint) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, c.index)
	b = binary.BigEndian.AppendUint64(b, c.size)
	b = append(b, c.root[:]...)
	return append(b, c.writer...)
}

// savedCheckpoint reads the checkpoint. It returns the zero value if none was ever saved.
func (s *LogStore) savedCheckpoint() (checkpoint, error) {
	b, err := s.Get([]byte(keyCheckpoint))
	if errors.Is(err, errNotFound) {
		return checkpoint{}, nil
	}
	if err != nil {
		return checkpoint{}, err
	}
	if len(b) < 48 {
		return checkpoint{}, fmt.Errorf("the checkpoint of %d bytes is malformed; %s", len(b),
			DamageHint)
	}
	return checkpoint{
		index:  binary.BigEndian.Uint64(b),
		size:   binary.BigEndian.Uint64(b[8:]),
		root:   [32]byte(b[16:]),
		writer: string(b[48:]),
	}, nil
}

// putCheckpoint adds the latest checkpoint to a transaction. Transactions run one at a time, so an
// older checkpoint never replaces a newer one.
func (s *LogStore) putCheckpoint(tx *bbolt.Tx) error {
	latest := s.checkpoint.Load()
	if latest == nil {
		return nil
	}
	return s.put(tx, []byte(keyCheckpoint), latest.encode())
}

// noteApplied makes the state `next` the latest checkpoint. If the step from `old` is a decision,
// it saves the checkpoint at once, so that a kill cannot lose a decision that someone has seen.
func (r *Replica) noteApplied(old, next *state.State) {
	if r.RaftLog == nil {
		return // Raft was started without Open, so the replica has no directory.
	}
	r.RaftLog.checkpoint.Store(new(checkpointOf(next, r.version)))
	if isDecision(old, next) {
		// A committed entry must be applied even if the disk is full. The store reports the error,
		// and its next successful write saves the checkpoint.
		_ = r.RaftLog.update(r.RaftLog.putCheckpoint)
	}
}

// isDecision reports whether a command added a release, stopped a job's training early, changed a job's
// state, or began or ended a run. The commands of an ordinary round do none of these.
func isDecision(old, next *state.State) bool {
	for model, releases := range next.Releases {
		if len(releases) != len(old.Releases[model]) {
			return true
		}
	}
	for name, j := range next.Jobs {
		was := old.Jobs[name]
		if was != nil && (j.State != was.State || j.Wakes != was.Wakes || j.Early != was.Early) {
			return true
		}
	}
	return false
}
