package rounds

import (
	"context"
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/leaf/memory"
	"choir.example/internal/leaf/seeds"
	"choir.example/model"
	"choir.example/model/compress"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// compressed makes the variants of a model and stores them on a quorum. They derive only from the
// committed model, the job's seed and its public rows. The student trains on synthetic rows, drawn
// from the schema and the federated statistics, or on public ones, and never sees a private row.
func (rs *Rounds) compressed(
	ctx context.Context, j *state.Job, p *ParsedJob, id state.Digest,
) ([]*choirv1.Variant, error) {
	done, err := rs.reserve(ctx, j.Name)
	if err != nil {
		return nil, err
	}
	defer done()
	c := compressor{job: p}
	if c.float, err = rs.LoadModel(ctx, id); err != nil {
		return nil, err
	}
	if !jobspec.MakesUpRows(p.spec) {
		if c.public, _, err = rs.publicExamples(ctx, j, p); err != nil {
			return nil, err
		}
	}
	var out []*choirv1.Variant
	for _, name := range jobspec.Variants(p.spec) {
		memory.Release(4 * len(c.float.Params)) // the variant before
		m, err := c.variant(ctx, name)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err != nil { // a retry would fail too: the same model and seed give the same variants
			return nil, &abandonError{err.Error()}
		}
		memory.Release(4 * len(c.float.Params))
		body, err := m.Encode()
		if err != nil {
			return nil, &abandonError{err.Error()}
		}
		id, err := rs.StoreBlob(ctx, body)
		if err != nil {
			return nil, err
		}
		out = append(out, &choirv1.Variant{Name: name, Blob: id[:], Bytes: uint64(len(body))})
	}
	return out, nil
}

// compressor makes the variants of one model.
type compressor struct {
	job            *ParsedJob
	float, student *model.Model // student is nil until it is made
	public         []float32    // features of the public rows if no rows can be made up; may be nil
}

// variant makes a variant. A student comes before its int8 form.
func (c *compressor) variant(ctx context.Context, name string) (m *model.Model, err error) {
	switch name {
	case model.VariantFloat32:
		return c.float, nil
	case model.VariantInt8:
		return compress.Int8(c.float)
	case model.VariantPrunedInt8:
		return compress.Prune(c.float, float64(c.job.spec.PrunePercent)/100, c.public)
	case model.VariantStudent:
		c.student, err = c.distil(ctx)
		return c.student, err
	case model.VariantStudentInt8:
		return compress.Int8(c.student)
	}
	return nil, fmt.Errorf("variant %s is unknown", name)
}

func (c *compressor) distil(ctx context.Context) (*model.Model, error) {
	cfg, err := distillation(c.job)
	if err != nil {
		return nil, err
	}
	if c.public != nil {
		return compress.DistilRows(ctx, c.float, cfg, c.public)
	}
	return compress.Distil(ctx, c.float, cfg)
}

// distillation returns the training settings of a job's student model. A student that reads ids,
// texts or images trains with the job's own optimiser: plain SGD hardly moves embeddings.
func distillation(p *ParsedJob) (cfg compress.DistilConfig, err error) {
	spec := p.spec
	cfg = compress.DistilConfig{
		Hidden: int(spec.StudentHidden), Rows: int(spec.StudentRows), Epochs: int(spec.StudentEpochs),
		Batch: p.Batch, Rate: spec.StudentRate, Temperature: spec.StudentTemperature,
		Seed: seeds.Derive("choir/student/v1", spec.Seed, spec.Name, spec.Rounds),
	}
	if cfg.Hidden == 0 {
		cfg.Hidden = max(1, p.width()/2)
	}
	if cfg.Rate == 0 {
		cfg.Rate = p.Local.Rate
	}
	if !jobspec.IsPlain(p.Schema) {
		cfg.Optimiser = p.Local.Optimiser
	}
	if p.Schema.Inputs() != data.InputsStandard { // among so many inputs, unclipped SGD can diverge
		cfg.Clip = p.Local.Clip
	}
	cfg.Student, err = p.Student(spec)
	return cfg, err
}
