package coordinator

import (
	"context"
	"slices"

	"choir.example/coordinator/internal/canary"
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// streamChain sends the differences from a node's shadow to a later one as one blob. It is empty if
// no job has such a chain.
func (c *Coordinator) streamChain(
	ctx context.Context, req *choirv1.BlobRequest, send func(*choirv1.BlobChunk) error,
) error {
	if len(req.Base) != 32 {
		return status.Errorf(codes.InvalidArgument, "base of %d bytes, want 32", len(req.Base))
	}
	chain, total := chainBetween(c.replica.State(), state.Digest(req.Base), state.Digest(req.Id))
	if total > 0 && req.Offset > total {
		return status.Errorf(codes.OutOfRange, "the chain has only %d bytes", total)
	}
	skip := min(req.Offset, total)
	m := &choirv1.BlobChunk{Id: req.Id, Total: total, Offset: skip}
	if skip == total {
		return send(m)
	}
	for _, d := range chain {
		if skip >= d.Bytes {
			skip -= d.Bytes
			continue
		}
		err := c.blobs.Serve(ctx, d.Blob, skip, minPublicChunk, func(part *choirv1.BlobChunk) error {
			next := m
			next.Data, m = part.Data, &choirv1.BlobChunk{}
			return send(next)
		})
		if err != nil && ctx.Err() == nil { // the node then fetches the shadow whole
			return status.Errorf(codes.DataLoss, "difference %v: %v", d.Blob, err)
		} else if err != nil {
			return status.FromContextError(ctx.Err()).Err()
		}
		skip = 0
	}
	return nil
}

// chainBetween returns the differences from one shadow to another, and their size.
func chainBetween(s *state.State, from, to state.Digest) (chain []state.Difference, bytes uint64) {
	for _, j := range s.Jobs {
		if chain = j.Shadow.Between(from, to); chain != nil {
			break
		}
	}
	for _, d := range chain {
		bytes += d.Bytes
	}
	return chain, bytes
}

// droppedShadows returns the shadow and the differences that a job no longer has.
func droppedShadows(was, now *state.Job) []state.Digest {
	if was.Shadow.Blob == now.Shadow.Blob {
		return nil
	}
	stay := now.Shadow.Blobs()
	return slices.DeleteFunc(was.Shadow.Blobs(),
		func(id state.Digest) bool { return slices.Contains(stay, id) })
}

// releasableJobs returns those of some jobs whose models a node need not keep. They have ended, and
// have no canary whose release the node may still get.
func releasableJobs(s *state.State, jobs []string) (done []string) {
	for _, name := range jobs[:min(len(jobs), maxOutcomeQueries)] {
		if s.Jobs[name].Ended() && !slices.ContainsFunc(canary.Running(s),
			func(ref *choirv1.ReleaseRef) bool {
				r, _ := s.Release(ref.Model, ref.Version)
				return r.Job == name
			}) {
			done = append(done, name)
		}
	}
	return done
}
