package coordinator

import (
	"context"
	"encoding/binary"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/internal/state"
)

// maxReplacements limits the proofs in one reply, so that it fits a slow connection.
const maxReplacements = 16

type replacementsService struct {
	choirv1.UnimplementedReplacementsServer
	*Coordinator
}

// List proves the oldest key replacements that the calling node does not know yet.
func (c replacementsService) List(
	ctx context.Context, req *choirv1.ReplacementsRequest,
) (*choirv1.ReplacementsReply, error) {
	s, reply, known := c.replica.State(), &choirv1.ReplacementsReply{}, map[uint64]bool{}
	for _, prefix := range req.Known {
		known[prefix] = true
	}
	for _, r := range s.Replacements {
		if known[binary.BigEndian.Uint64(s.NodeKey(r.From))] {
			continue
		}
		proof := c.attester.prove(ctx,
			func(held *attestedHead) (uint64, bool) { return r.Leaf, r.Leaf < held.Size })
		if proof == nil {
			return nil, status.Error(codes.Unavailable,
				"a majority of the coordinators has not signed the latest move yet")
		}
		if reply.Proofs = append(reply.Proofs, proof); len(reply.Proofs) == maxReplacements {
			break
		}
	}
	return reply, nil
}

// lastReplacement returns the newest key replacement, or zero if there is none.
func lastReplacement(s *state.State) (last state.Replacement) {
	if n := len(s.Replacements); n > 0 {
		last = s.Replacements[n-1]
	}
	return last
}
