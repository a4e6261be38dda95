package witness

import (
	"context"

	choirv1 "choir.example/proto/choir/v1"
)

// Before a node installs a release, it needs a consistency proof, which shows that the audit log
// extends the log that the node has already seen. The code in this file lets the node fetch that
// proof in the same call as the release. This saves a call, which can take seconds on a slow
// connection that is busy with an upload.

// Request returns the request for an audit log consistency proof that the node includes when it
// fetches a release. It returns nil if the node has no log head yet.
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

// WithReply returns a context that carries a consistency proof which was delivered with a release.
// `req` is the result of Request, and `reply` is the coordinator's reply to it; both may be nil. If
// Admit is called with this context, it tries that proof before it calls a coordinator.
func WithReply(
	ctx context.Context, req *choirv1.ProveHeadRequest, reply *choirv1.ProveHeadReply,
) context.Context {
	return context.WithValue(ctx, inlineProofKey{}, inlineProof{req, reply})
}

// proveHead obtains a consistency proof and passes it to the `take` callback. If WithReply stored a
// proof for the same log head in ctx, proveHead tries that proof first. If there is none or the
// callback rejects it, proveHead requests one from the coordinators.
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
