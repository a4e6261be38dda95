package rounds

import (
	"context"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/variants"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// storeVariants builds the variants of a model and stores them on a majority of the coordinators.
// The only inputs are the committed model, the job's seed and the job's public rows. The student
// model is distilled on public rows, or on synthetic rows sampled from the schema and the federated
// statistics. It never sees a private row.
func (rs *Rounds) storeVariants(
	ctx context.Context, j *state.Job, p *ParsedJob, id state.Digest,
) ([]*choirv1.Variant, error) {
	done, err := rs.Memory.reserve(ctx, j.Name)
	if err != nil {
		return nil, err
	}
	defer done()
	c := variants.Builder{Job: p.Job, Spec: p.spec}
	if c.Float, err = rs.LoadModel(ctx, id); err != nil {
		return nil, err
	}
	if jobspec.DistilsOnPublic(p.spec) {
		if c.Public, _, err = rs.publicExamples(ctx, j, p); err != nil {
			return nil, err
		}
	}
	var out []*choirv1.Variant
	for _, name := range p.variants() {
		// Return the previous variant's memory to the operating system before building the next
		// one.
		memory.Release(4 * len(c.Float.Params))
		m, err := c.Build(ctx, name)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		// Give up instead of retrying. Building a variant is deterministic, so a retry would fail
		// in the same way.
		if err != nil {
			return nil, abandon(err)
		}
		memory.Release(4 * len(c.Float.Params))
		body, err := m.Encode()
		if err != nil {
			return nil, abandon(err)
		}
		id, err := rs.StoreBlob(ctx, body)
		if err != nil {
			return nil, err
		}
		out = append(out, &choirv1.Variant{Name: name, Blob: id[:], Bytes: uint64(len(body))})
	}
	return out, nil
}
