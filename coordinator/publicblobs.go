package coordinator

import (
	"bytes"
	"errors"
	"slices"

	"choir.example/coordinator/internal/blobs"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// isPublicBlob reports whether nodes and operators may read a blob. Public blobs are models,
// statistics, shared strategy state, candidates under evaluation, published variants and schemas.
// Batches, partial sums and recalled models are never public. For encoders, see streamPublic.
func isPublicBlob(s *state.State, id state.Digest) bool {
	if s.RecallOf(id) != nil {
		return false
	}
	for _, j := range s.Jobs {
		// The blobs of a query are not public. Its result must be fetched with GetAnswer, which
		// enforces the privacy policy.
		if j.IsQuery() {
			continue
		}
		if j.Model == id || j.Statistics == id || j.Strategy == id || j.Shadow.Blob == id {
			return true
		}
		for _, r := range j.Rounds {
			if r.Model == id || r.Next == id || r.Strategy == id || r.Shadow == id ||
				slices.Contains(r.Candidates, id) {
				return true
			}
		}
	}
	for _, rs := range s.Releases {
		for _, rel := range rs {
			for _, v := range rel.Variants {
				if v.Blob == id && v.Kept() {
					return true
				}
			}
		}
	}
	// A job's current and pending schemas are public too, and so is its untuned model. Check this
	// last, because it requires decoding every job's specification, which is slow.
	for _, j := range s.Jobs {
		for _, spec := range j.Specs() {
			if schemaBlob(spec) == id || bytes.Equal(jobspec.Untuned(spec), id[:]) {
				return true
			}
		}
	}
	return false
}

// streamPublic sends a blob to a node or operator in chunks. It rejects the request unless the blob
// is public (see isPublicBlob) or is a text encoder that a job or release still uses.
func (c *Coordinator) streamPublic(
	req *choirv1.BlobRequest, stream grpc.ServerStreamingServer[choirv1.BlobChunk],
) error {
	ctx, send := stream.Context(), stream.Send
	if len(req.Id) != 32 {
		return status.Errorf(codes.InvalidArgument, "the blob ID has %d bytes; expected 32", len(req.Id))
	}
	if o := c.replica.State().RecallOf([32]byte(req.Id)); o != nil {
		return status.Errorf(codes.NotFound, "%s, which contains this model", state.WhyRecalled(o))
	}
	shared := c.blobs.IsShared([32]byte(req.Id))
	s, id := visibleTo(c.replica.State(), caller(ctx).Name), state.Digest(req.Id)
	if !isPublicBlob(s, id) {
		if !slices.Contains(liveEncoders(s), id) {
			return status.Errorf(codes.NotFound, "blob %x does not exist or is not public", req.Id)
		}
		// The blob is a text encoder. Serve it from disk, because caching it would evict the models
		// that open rounds need.
		shared = false
	}
	if len(req.Base) > 0 {
		return c.streamChain(ctx, req, send)
	}
	serve := c.blobs.Serve
	if !shared {
		serve = c.blobs.ServeFromDisk
		send = func(m *choirv1.BlobChunk) error { return stream.SendMsg(rpc.Copied{BlobChunk: m}) }
	}
	var sending error
	var total, sent uint64
	err := serve(ctx, [32]byte(req.Id), req.Offset, minPublicChunk,
		func(m *choirv1.BlobChunk) error {
			total = max(total, m.Total)
			// The receiver already has the last req.Omit bytes of the blob, so cut them off. As an
			// exception, cut nothing if that would leave the chunk empty, which is not allowed.
			if left := total - req.Offset - sent; left > req.Omit {
				m.Data = m.Data[:min(uint64(len(m.Data)), left-req.Omit)]
			}
			sent += uint64(len(m.Data))
			if sending = send(m); sending == nil && total-req.Offset-sent <= req.Omit {
				return errStreamComplete
			}
			return sending
		})
	switch {
	case err == nil || sending != nil || errors.Is(err, errStreamComplete):
		return sending
	case errors.Is(err, blobs.ErrOffset):
		return status.Errorf(codes.OutOfRange, "blob %x: %v", req.Id, err)
	}
	return status.Errorf(codes.Unavailable, "blob %x: %v", req.Id, err)
}

// errStreamComplete stops a stream early when the receiver already has the remaining bytes.
var errStreamComplete = errors.New("the receiver already has the remaining bytes")

// minPublicChunk is the minimum size in bytes of the chunks in which blobs are sent to nodes. It is
// small because a chunk must be sent again if the connection drops during its transfer. At 64
// kbit/s, a chunk of this size takes two seconds.
const minPublicChunk = 16 << 10
