package coordinator

import (
	"context"
	"fmt"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// restorationsService serves nodes that kept running while the federation was restored from a
// backup.
type restorationsService struct {
	choirv1.UnimplementedRestorationsServer
	*Coordinator
}

// Restoration returns the record of the last time that the federation was restored from a backup.
// The record is signed by the root key. A restore replaces all coordinators, so a running node
// needs this record before it trusts the new coordinator.
func (c restorationsService) Restoration(
	_ context.Context, req *choirv1.RestorationRequest,
) (*choirv1.RestorationReply, error) {
	restored := c.replica.State().Restored
	if n := len(restored.Numbers); n > 0 && req.Later >= restored.Numbers[n-1] &&
		req.Later < audit.MaxRestores && c.laterRestore.CompareAndSwap(false, true) {
		c.deps.Log.Warn("a node rejects the restored federation, because the node has already seen a "+
			"restore with the same or a higher restore number", "restore", restored.Numbers[n-1],
			"before", req.Later, "cure",
			fmt.Sprintf("restore again into an empty directory, with --number %d", req.Later+1))
	}
	return &choirv1.RestorationReply{Record: restored.Record}, nil
}

// lostByRestore detects an attempt that no longer exists because the federation was restored from
// an earlier backup. It returns the sequence number of that restore, or 0 if the attempt was not
// lost in this way.
func lostByRestore(s *state.State, key attempt.ID) uint64 {
	j := s.Jobs[key.Job]
	if s.Deleted[key.Job] || j.HasDropped(key.Round) || j.Find(key.Round, key.Number) != nil {
		return 0
	}
	return s.LostIn(key.Number)
}

// lostOutcome returns a signed refusal of a node's update if the update's attempt no longer exists
// because the federation was restored from an earlier backup. Otherwise it returns nil.
func (c nodesService) lostOutcome(
	key attempt.ID, node string, update state.Digest,
) *choirv1.Outcome {
	s := c.replica.State()
	n := lostByRestore(s, key)
	if n == 0 {
		return nil
	}
	return c.refusal(s, key, node, update, s.Index, fmt.Sprintf("lost in restore %d", n))
}
