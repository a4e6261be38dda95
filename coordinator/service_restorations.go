package coordinator

import (
	"context"
	"fmt"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// restorationsService answers nodes that kept running while the federation was restored from a
// backup.
type restorationsService struct {
	choirv1.UnimplementedRestorationsServer
	*Coordinator
}

// Restoration returns the record of the last restore. Nodes that know only lost coordinators refuse
// the new one until they see it. The root has signed the record.
func (c restorationsService) Restoration(
	_ context.Context, req *choirv1.RestorationRequest,
) (*choirv1.RestorationReply, error) {
	restored := c.replica.State().Restored
	if n := len(restored.Numbers); n > 0 && req.Later >= restored.Numbers[n-1] &&
		req.Later < audit.MaxRestores && c.laterRestore.CompareAndSwap(false, true) {
		c.deps.Log.Warn("a node says that the federation was restored before, and does not follow "+
			"this restore", "restore", restored.Numbers[n-1],
			"before", req.Later, "cure",
			fmt.Sprintf("restore again, into an empty directory, with --number %d", req.Later+1))
	}
	return &choirv1.RestorationReply{Record: restored.Record}, nil
}

// lostByRestore returns the number of the restore that lost an attempt, or 0.
func lostByRestore(s *state.State, key attempt.ID) uint64 {
	j := s.Jobs[key.Job]
	if s.Deleted[key.Job] || j.HasDropped(key.Round) || j.Find(key.Round, key.Number) != nil {
		return 0
	}
	return s.LostIn(key.Number)
}

// lostOutcome refuses an update for an attempt that a restore lost. It returns nil for other
// attempts.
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
