package coordinator

import (
	"context"
	"fmt"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// replicaLagTimeout is how long a request waits for this coordinator to apply recent Raft
	// entries. A node may refer to a round or token that another coordinator has already applied
	// but this one has not.
	replicaLagTimeout = 2 * time.Second
)

// nodesService implements the RPCs that nodes call.
type nodesService struct {
	choirv1.UnimplementedNodesServer
	*Coordinator
	heads choirv1.HeadsServer
}

// awaitAttempt waits briefly until this coordinator's replicated state shows that the attempt has
// started. The node may have received its task from another coordinator that has applied more of
// the Raft log.
func (c nodesService) awaitAttempt(ctx context.Context, key attempt.ID) (*state.State, error) {
	ctx, cancel := context.WithTimeout(ctx, replicaLagTimeout)
	defer cancel()
	s, err := c.replica.Wait(ctx, func(s *state.State) bool {
		j, ok := s.Jobs[key.Job]
		return s.Deleted[key.Job] || ok && len(j.Rounds) > 0 &&
			!rounds.IsPreparing(j.Find(key.Round, key.Number)) &&
			(j.Find(key.Round, key.Number) != nil || j.Current().Number > key.Round)
	})
	if err != nil {
		return nil, fmt.Errorf("this coordinator has no record of round %d, attempt %d of job %q",
			key.Round, key.Number,
			key.Job)
	}
	return s, nil
}

// GetOutcome returns the outcome of a previously uploaded update, according to this coordinator's
// copy of the replicated state.
func (c nodesService) GetOutcome(
	ctx context.Context, req *choirv1.OutcomeRequest,
) (*choirv1.Outcome, error) {
	if len(req.Update) != 32 {
		return nil, status.Error(codes.InvalidArgument, "get outcome: the update's digest is missing")
	}
	key := attempt.Of(req.Key)
	if out := c.lostOutcome(key, caller(ctx).Name, state.Digest(req.Update)); out != nil {
		return out, nil
	}
	s, err := c.awaitAttempt(ctx, key)
	if err != nil {
		return nil, status.Errorf(codes.NotFound, "get outcome: %v", err)
	}
	return c.outcome(s, key, caller(ctx).Name, state.Digest(req.Update)), nil
}

// GetBlob streams a blob that nodes may read, such as a model, statistics or a published variant of
// a release.
func (c nodesService) GetBlob(req *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
	return c.streamPublic(req, stream)
}

// GetRelease returns a release, with a proof that the audit log contains it. The proof needs the
// signatures of a majority of the coordinators. If they do not sign in time, GetRelease returns the
// release without a proof.
func (c nodesService) GetRelease(
	ctx context.Context, req *choirv1.ReleaseRequest,
) (*choirv1.Release, error) {
	rel, err := c.release(req)
	if err != nil {
		return nil, err
	}
	if _, ok := visibleTo(c.replica.State(), caller(ctx).Name).Release(rel.Model, rel.Version); !ok {
		return nil, status.Errorf(codes.NotFound, "model %q has no such release for devices", req.Model)
	}
	rel.Proof = c.proof(ctx, rel.Model, rel.Version)
	if p, err := audit.DecodeProof(rel.Proof); err == nil && req.Head != nil && c.heads != nil {
		req.Head.Sizes = append(req.Head.Sizes, p.Head.Size)
		// Include the audit log's consistency proof to save the node a round trip. An error can be
		// ignored, because the node then calls Prove itself.
		rel.Head, _ = c.heads.Prove(ctx, req.Head)
	}
	return rel, nil
}

// proof returns the proof that a release was committed.
func (c nodesService) proof(ctx context.Context, model string, version uint64) []byte {
	return c.attester.prove(ctx, func(held *attestedHead) (leaf uint64, ok bool) {
		leaf, ok = held.leaves[releaseName{model, version}]
		return leaf, ok
	})
}
