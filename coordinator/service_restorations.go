package coordinator

import (
	"context"
	"fmt"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// restorationsService serves nodes that kept running while the federation was restored from a
// backup.
type restorationsService struct {
	choirv1.UnimplementedRestorationsServer
	*Coordinator
}

// Restoration returns the root-signed record of the last restore. A node that knows only the lost
// coordinators rejects the new coordinator until it has seen this record.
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

// lostByRestore returns the number of the restore in which an attempt was lost, or 0 if the attempt
// was not lost.
func lostByRestore(s *state.State, key attempt.ID) uint64 {
	j := s.Jobs[key.Job]
	if s.Deleted[key.Job] || j.HasDropped(key.Round) || j.Find(key.Round, key.Number) != nil {
		return 0
	}
	return s.LostIn(key.Number)
}

// lostOutcome returns a signed refusal if the update belongs to an attempt that was lost in a
// restore. Otherwise it returns nil.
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
