package cluster

import (
	"errors"
	"fmt"

	"choir.example/internal/state"

	"github.com/hashicorp/raft"
)

// StateOfWholeLog returns the state that results from applying all entries in this replica's log,
// including uncommitted ones. It does not change the replica's own state.
//
// Backups use it when a majority of the coordinators is down. A replica that restarts without a
// majority applies the log only up to its checkpoint, so its state may lack the latest changes.
func (r *Replica) StateOfWholeLog() (*state.State, error) {
	first, err := r.RaftLog.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("read log: %w", err)
	}
	// Read the state only after reading the first log index. In the opposite order, a snapshot
	// taken in between could delete entries that s does not include yet, and the loop would skip
	// them.
	s := r.State()
	// Apply the entries that s does not include yet, but do not start before the first entry in the
	// log. The entry at s.Index+1 may be an internal Raft entry that was deleted after a snapshot.
	for i, last := max(first, s.Index+1), r.Raft.LastIndex(); first > 0 && i <= last; i++ {
		var l raft.Log
		if err := r.RaftLog.GetLog(i, &l); err != nil {
			return nil, fmt.Errorf("read entry %d: %w", i, err)
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if s, err = state.Apply(s, l.Index, l.Term, l.Data); errors.Is(err, state.ErrNewer) {
			return nil, fmt.Errorf("log entry %d: %w", i, err)
		}
	}
	return s, nil
}
