package coordinator

import (
	"bytes"
	"context"
	"errors"
	"io"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Upload receives one update from a node. It responds once the replicated state shows whether the
// update was accepted.
func (c nodesService) Upload(stream choirv1.Nodes_UploadServer) error {
	node := caller(stream.Context()).Name
	defer c.presence.BeginCall(node)()
	first, err := stream.Recv()
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	h := first.GetHeader()
	if h == nil || len(h.Update) != 32 {
		return status.Error(codes.InvalidArgument,
			"upload: the first message must be a header with a digest")
	}
	key, digest := attempt.Of(h.Key), state.Digest(h.Update)
	if out := c.lostOutcome(key, node, digest); out != nil {
		return stream.Send(&choirv1.UploadReply{Body: &choirv1.UploadReply_Outcome{Outcome: out}})
	}
	s, err := c.awaitAttempt(stream.Context(), key)
	if err != nil {
		return status.Errorf(codes.NotFound, "upload: %v", err)
	}
	out := c.outcome(s, key, node, digest)
	switch {
	case out.GetPending() && !c.canDecrypt(s, key):
		return status.Errorf(codes.Unavailable,
			"upload: coordinator %s joined after the round started and cannot decrypt its updates; send "+
				"the update to another coordinator",
			c.cfg.Name)
	case out.GetPending():
		if j := s.Jobs[key.Job]; j != nil {
			if err := c.rounds.Memory.Fits(j); err != nil {
				return status.Errorf(codes.Unavailable, "upload: send the update to another coordinator: %v",
					err)
			}
		}
		defer c.trackUpload()()
		u, err := c.rounds.Ingest(stream, s, key, node, h)
		if err != nil {
			return c.rounds.Reject(key, node, err)
		}
		if out, err = c.awaitOutcome(stream.Context(), key, node, digest, u.Dropped); err != nil {
			return err
		}
	case conflicts(s, key, node, digest):
		if err := c.rounds.RecordConflict(stream, s, key, node, h); err != nil {
			return c.rounds.Reject(key, node, err)
		}
	}
	if r := out.GetReceipt(); r != nil && len(h.Chain) > 0 &&
		bytes.Equal(h.Chain, rpc.ChainDigest(r.Chain)) {
		r.Chain = nil
	}
	return stream.Send(&choirv1.UploadReply{Body: &choirv1.UploadReply_Outcome{Outcome: out}})
}

// canDecrypt reports whether the round's updates are encrypted to one of this coordinator's keys.
func (c nodesService) canDecrypt(s *state.State, key attempt.ID) bool {
	r := key.In(s)
	return r == nil || c.rounds.CanDecrypt(s, r)
}

// conflicts reports whether a different update from the same node has already been accepted in this
// attempt. It returns false if the node's conflicting updates have already been recorded as an
// incident.
func conflicts(s *state.State, key attempt.ID, node string, digest state.Digest) bool {
	r := key.In(s)
	if r == nil || r.Incidents[node] == audit.ReasonEquivocation {
		return false
	}
	a, counted := r.Accepted[node]
	return counted && a.Update != digest
}

// awaitOutcome waits until the replicated state shows whether an update was accepted. It is called
// after this coordinator has queued the update in a batch for the Raft log.
func (c nodesService) awaitOutcome(
	ctx context.Context, key attempt.ID, node string, update state.Digest, dropped <-chan struct{},
) (*choirv1.Outcome, error) {
	for {
		changed := c.replica.Changed()
		if out := c.outcome(c.replica.State(), key, node, update); !out.GetPending() {
			return out, nil
		}
		freshnessChanged, staleErr := c.freshness.status()
		if staleErr != nil {
			return nil, status.Errorf(codes.Unavailable,
				"upload: %v; send the update to another coordinator", staleErr)
		}
		select {
		case <-changed:
		case <-freshnessChanged:
		case <-dropped:
			return nil, status.Error(codes.Unavailable,
				"the batch was not committed; send the update again")
		case <-c.stopping:
			return nil, status.Error(codes.Unavailable, "this coordinator is stopping")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
