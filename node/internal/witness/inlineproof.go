package witness

import (
	"context"

	choirv1 "choir.example/proto/choir/v1"
)

// On a slow connection that is busy with an upload, each call takes seconds. To save a call, the
// consistency proof for a release is requested and delivered together with the release.

// Request returns the proof request to include when fetching a release. It returns nil if the node
// has no log head yet.
func (w *Witness) Request() *choirv1.ProveHeadRequest {
	kept := w.kept.Load()
	if kept == nil {
		return nil
	}
	v := view{KeptHeads: *kept}
	return &choirv1.ProveHeadRequest{Sizes: []uint64{v.Newest.Head.Size}, Restore: v.restore()}
}

type inlineProofKey struct{}

type inlineProof struct {
	req   *choirv1.ProveHeadRequest
	reply *choirv1.ProveHeadReply
}

// WithReply returns a context that carries a proof request (from Request) and the coordinator's
// reply to it. Admit tries that reply before it calls a coordinator. Both req and reply may be nil.
func WithReply(
	ctx context.Context, req *choirv1.ProveHeadRequest, reply *choirv1.ProveHeadReply,
) context.Context {
	return context.WithValue(ctx, inlineProofKey{}, inlineProof{req, reply})
}

// proveHead first offers the reply stored in ctx to the take callback, if that reply is for the
// same log head. If there is no such reply or the callback rejects it, proveHead calls ProveHead.
func (w *Witness) proveHead(
	ctx context.Context, req *choirv1.ProveHeadRequest, take func(*choirv1.ProveHeadReply) error,
) error {
	e, _ := ctx.Value(inlineProofKey{}).(inlineProof)
	if e.req != nil && e.reply != nil && e.req.Sizes[0] == req.Sizes[0] &&
		e.req.Restore == req.Restore && take(e.reply) == nil {
		return nil
	}
	return w.ProveHead(ctx, req, take)
}
