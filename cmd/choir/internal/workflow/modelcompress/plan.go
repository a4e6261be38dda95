package modelcompress

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/variants"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Plan is a validated Config. It lists the variants to build and the rows to evaluate them on.
type Plan struct {
	maker variants.Builder
	names []string
	eval  evaluator
	// `recorded` holds precomputed outputs of the teacher model for the evaluation rows. If choir
	// is able to run the teacher, this field is nil and the teacher is the plan's first variant.
	recorded []float32

	// These fields are set only for a model with text encoders.
	encoders Encoders
	texts    []schemas.Row // rows with raw text, for measuring latency
	// `hashed` is a separate plan for the student variants, which read hashed n-grams instead of
	// using the text encoders. It is nil if there is no such plan.
	hashed *Plan
}

// planner holds the arguments of NewPlan.
type planner struct {
	Config
	encoders Encoders
	progress Progress
}

// NewPlan validates the configuration and prepares the rows, without training anything. `encoders`
// may be nil if the schema uses no text encoders. `progress` must not be nil.
func NewPlan(
	ctx context.Context, cfg Config, encoders Encoders, progress Progress,
) (p *Plan, err error) {
	b := planner{cfg, encoders, progress}
	if cfg.Recorded != nil {
		p, err = b.fromRecorded(ctx)
	} else {
		p, err = b.fromModel(ctx)
	}
	if err != nil {
		return nil, err
	}
	p.names = slices.DeleteFunc(p.names, func(name string) bool {
		return cfg.Student.Skip && isStudent(name) ||
			cfg.Student.SkipInt8 && name == model.VariantStudentInt8
	})
	p.maker.Progress = progress
	return p, nil
}

// Variants returns the names of the variants that Run builds.
func (p *Plan) Variants() []string { return slices.Clone(p.names) }

// HasWeights reports whether a model has weights that can be quantised and pruned.
func HasWeights(m *model.Model) bool {
	return family.Part(m.Network.Family()).Has(capability.Compression)
}

func (b planner) fromModel(ctx context.Context) (*Plan, error) {
	m, err := b.float32Variant()
	if err != nil {
		return nil, err
	}
	if !HasWeights(m) {
		b.Prune = 0
	}
	public, validation := b.studentRows()
	if vectors.NeedsEncoder(m.Schema) {
		return b.withEncoders(ctx, m, public, validation)
	}
	p, err := releasePlan(m, b.Prune, b.Student, public)
	if err != nil {
		return nil, err
	}
	if len(p.names) == 1 {
		return nil, fmt.Errorf("%s has no weights to quantise, prune or distil; to train a student on "+
			"its predictions, use --teacher-outputs", b.Name)
	}
	p.eval = evaluator{rows: validation, labelled: true}
	return p, nil
}

// float32Variant returns the teacher converted to choir's native layers. It rejects a quantised
// model.
func (b planner) float32Variant() (*model.Model, error) {
	if b.Model.Quantised != nil {
		return nil, usererr.WithHint(fmt.Errorf("%s has int8 weights; expected float32", b.Name),
			"compress the original float32 model; for a release, download it with choir model pull NAME "+
				"--variant float32")
	}
	native, err := b.Model.Native()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b.Name, err)
	}
	m := *native
	m.Variant = model.VariantFloat32
	return &m, nil
}

// studentRows returns the rows that the student trains on, and the validation rows that remain.
func (b planner) studentRows() (public, validation []schemas.Row) {
	switch {
	case b.Student.Skip:
		return nil, b.Validation
	case b.Public != nil:
		if own, _ := Unshared(b.Model.Schema, b.Public, b.Validation); len(own) > 0 {
			return pick(b.Public, own), b.Validation
		}
	}
	split := SplitValidation(b.Model.Schema, len(b.Validation),
		b.Student.FromValidation || b.Public != nil)
	b.note(split.Note)
	return pick(b.Validation, split.Train), pick(b.Validation, split.Gate)
}

func (b planner) note(line string) {
	if line != "" {
		b.progress.Note(line)
	}
}

// encode returns rows with vectors in place of their texts, if the schema has encoders.
func (b planner) encode(
	ctx context.Context, s *schemas.Schema, rows []schemas.Row,
) ([]schemas.Row, error) {
	if !vectors.NeedsEncoder(s) {
		return rows, nil
	}
	return b.encoders.Encode(ctx, s, rows)
}

// releasePlan plans the variants that coordinators would build if m were pushed. The student trains
// on the public rows, which may be empty.
func releasePlan(
	m *model.Model, prune setting.Percent, student Student, public []schemas.Row,
) (*Plan, error) {
	d := job.ForPush(m, prune, student.Architecture, student.Epochs)
	d.Name, d.Model = "compress", "compress"
	spec, err := d.Spec(m.Schema)
	if err != nil {
		return nil, err
	}
	spec.Protocol = max(protocol.Floor, state.SchemaNeeds(spec.Schema))
	p := &Plan{maker: variants.Builder{Spec: spec, Float: m}}
	if len(public) > 0 {
		// In a real job, spec.Public is the id of a blob that holds the public rows. Here the rows
		// are passed directly, so set a placeholder id to indicate that they exist.
		spec.Public = []byte("given")
		p.maker.Public = features(m, public)
	}
	if p.maker.Job, err = jobspec.Parse(spec, nil); err != nil {
		return nil, err
	}
	p.names = jobspec.Variants(spec)
	if slices.Contains(p.names, model.VariantStudent) {
		_, err = p.maker.Job.Student(spec)
	}
	return p, err
}

// features returns the feature vectors of the rows, which may be unlabelled.
func features(m *model.Model, rows []schemas.Row) []float32 {
	x := make([]float32, len(rows)*m.Schema.Features())
	m.Statistics.RowFeatures(rows, x)
	return x
}

func pick[T any](all []T, indices []int) (some []T) {
	for _, i := range indices {
		some = append(some, all[i])
	}
	return some
}
