package coordinator

import (
	"context"
	"slices"

	"choir.example/coordinator/internal/canary"
	"choir.example/internal/job/shadow"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// streamChain sends a node the differences that update its shadow model, which is the approximation
// of the global model that nodes train from. The node has the version req.Base and wants the
// version req.Id. All differences between these versions are concatenated into one blob. If the
// differences are not available, the blob is empty.
func (c *Coordinator) streamChain(
	ctx context.Context, req *choirv1.BlobRequest, send func(*choirv1.BlobChunk) error,
) error {
	if len(req.Base) != 32 {
		return status.Errorf(codes.InvalidArgument, "the base model's digest has %d bytes; expected 32",
			len(req.Base))
	}
	chain, total := chainBetween(c.replica.State(), state.Digest(req.Base), state.Digest(req.Id))
	if total > 0 && req.Offset > total {
		return status.Errorf(codes.OutOfRange, "the offset is out of range: the model differences have "+
			"only %d bytes", total)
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
		// A stored model difference could not be read. Report this to the node, which then
		// downloads the whole model instead.
		if err != nil && ctx.Err() == nil {
			return status.Errorf(codes.DataLoss, "read model difference %v: %v", d.Blob, err)
		} else if err != nil {
			return status.FromContextError(ctx.Err()).Err()
		}
		skip = 0
	}
	return nil
}

// chainBetween returns the differences that a node must apply, in order, to turn one version of its
// approximate (shadow) model into another. It also returns their total size. The list is nil if no
// job has these differences.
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

// shadowRecipe returns a function that rebuilds a shadow model whose file was not stored, or nil if
// the blob is no such model.
func (c *Coordinator) shadowRecipe(id [32]byte) func(context.Context) ([]byte, error) {
	for _, j := range c.replica.State().Jobs {
		s := j.Shadow
		if s.Checkpoint.IsZero() || s.Checkpoint == id {
			continue
		}
		if chain := s.Between(s.Checkpoint, id); chain != nil {
			return func(ctx context.Context) ([]byte, error) { return c.applyChain(ctx, chain) }
		}
	}
	return nil
}

// applyChain returns the result of a chain of differences that starts at a stored model.
func (c *Coordinator) applyChain(ctx context.Context, chain []state.Difference) ([]byte, error) {
	// If nodes often join, a later model than the checkpoint has already been rebuilt.
	start := len(chain) - 1
	for start > 0 && !c.blobs.Has(chain[start].From) {
		start--
	}
	file, err := c.blobs.ReadOnce(ctx, chain[start].From)
	if err != nil {
		return nil, err
	}
	for _, d := range chain[start:] {
		difference, err := c.blobs.Get(ctx, d.Blob)
		if err != nil {
			return nil, err
		}
		if file, err = shadow.Apply(file, difference); err != nil {
			return nil, err
		}
	}
	return file, nil
}

// droppedShadows compares a job's old state (was) with its new state (now), and returns the blobs
// that the job no longer uses. It considers only two kinds of blob: the approximate (shadow) model
// that nodes train from, and the differences that update that model.
func droppedShadows(was, now *state.Job) []state.Digest {
	if was.Shadow.Blob == now.Shadow.Blob {
		return nil
	}
	stay := now.Shadow.Blobs()
	return slices.DeleteFunc(was.Shadow.Blobs(),
		func(id state.Digest) bool { return slices.Contains(stay, id) })
}

// releasableJobs filters a list of jobs, and returns those whose models a node may delete. A job
// qualifies if it has ended and has no canary release that the node might still receive.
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
