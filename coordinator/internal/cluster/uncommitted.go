package cluster

import (
	"errors"
	"fmt"

	"choir.example/coordinator/state"

	"github.com/hashicorp/raft"
)

// StateOfWholeLog returns the state that results from applying all entries in this replica's log,
// whether or not they are committed. A replica that starts without a quorum applies nothing after
// its last snapshot, so this is the only way to back up its later entries. The replica's own state
// does not change.
func (r *Replica) StateOfWholeLog() (*state.State, error) {
	first, err := r.RaftLog.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("read log: %w", err)
	}
	s := r.State() // must follow FirstIndex, or a concurrent snapshot could hide a command
	// Raft's internal entries do not advance s.Index and may have been compacted into a snapshot,
	// so do not start before the first entry in the log.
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
