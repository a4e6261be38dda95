package witness

import (
	"context"

	choirv1 "choir.example/proto/choir/v1"
)

// On a slow line that is busy with an upload, each call takes seconds. So the consistency proof for
// a release comes along with the release.

// Request returns the request to enclose in a call for a release; nil before the first head.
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

// WithReply returns a context in which Admit first tries a reply to Request. Either may be nil.
func WithReply(
	ctx context.Context, req *choirv1.ProveHeadRequest, reply *choirv1.ProveHeadReply,
) context.Context {
	return context.WithValue(ctx, inlineProofKey{}, inlineProof{req, reply})
}

// proveHead is ProveHead, unless the enclosed reply is for the same head and take accepts it.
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
