package rounds

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/internal/job/shadow"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// storeShadow updates the shadow model after a training round. The shadow model is an approximation
// of the federated model. Nodes train from it, because they can keep it up to date by downloading
// small differences instead of whole models.
//
// `made` is the digest of the new federated model. storeShadow moves the round's starting model
// towards that model, and stores both the result and the difference. It returns nil if the next
// round trains from the exact model instead. The difference follows that round's tile plan, so that
// a tensor which has just become exact reaches the nodes unrounded.
func (rs *Rounds) storeShadow(
	ctx context.Context, p *ParsedJob, r *state.Round, made, nextTiles state.Digest,
) (*choirv1.Shadow, error) {
	if shadow.IsAppendOnly(p.Algorithm) {
		return rs.storeEdits(ctx, p, r, made)
	}
	if !shadow.HasDiff(p.Algorithm, r.Number) {
		return nil, nil
	}
	plan, _, err := rs.tilePlan(p, nextTiles)
	if err != nil || plan != nil && !plan.IsCompressible() {
		return nil, err
	}
	memory.Release(4 * p.Network.Size()) // the new model's parameters are no longer needed
	file, err := rs.takeShadow(ctx, p.spec.Name, r)
	// The previous approximate (shadow) model could not be loaded, so no difference can be
	// computed. The round still succeeds. Nodes download the exact model, and later differences are
	// relative to it.
	if err != nil {
		rs.Config.Log.Warn("cannot load the shadow model; nodes will download the full model",
			"job", p.spec.Name, "error", err)
		return nil, ctx.Err()
	}
	exact, err := rs.modelFile(ctx, p.spec.Name, made)
	if err != nil {
		return nil, fmt.Errorf("model %v: %w", made, err)
	}
	difference, ok := shadow.Advance(file, exact, p.Network, plan)
	if !ok {
		return nil, nil
	}
	return rs.saveShadow(ctx, p, r, file, difference)
}

// storeEdits stores the exact difference between a round's starting model and its new model. `made`
// is the new model's digest. Nodes download this difference instead of the whole model. storeEdits
// is used only for tree models; storeShadow handles other models with an approximation.
func (rs *Rounds) storeEdits(
	ctx context.Context, p *ParsedJob, r *state.Round, made state.Digest,
) (*choirv1.Shadow, error) {
	from, err := rs.blobs.Get(ctx, r.Start())
	to, err2 := rs.blobs.Get(ctx, made)
	if err := cmp.Or(err, err2); err != nil {
		return nil, fmt.Errorf("compare the models of job %s: %w", p.spec.Name, err)
	}
	difference, ok := shadow.Edits(from, to)
	if !ok {
		return nil, nil
	}
	link, err := rs.StoreBlob(ctx, difference)
	return &choirv1.Shadow{Blob: made[:], Bytes: uint64(len(to)),
		Difference: link[:], DifferenceBytes: uint64(len(difference))}, err
}
