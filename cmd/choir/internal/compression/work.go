package compression

import (
	"context"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/coordinator/state"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/gate"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/variants"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Plan is a teacher, the variants to make of it, and the rows to measure them on.
type Plan struct {
	maker variants.Maker
	names []string
	eval  evaluator
	// outputs of a teacher without a model for the bench's rows; nil if the first variant is the
	// teacher
	recorded []float32

	// for a model with encoders:
	encoders encoderloader.Files
	texts    []schemas.Row // rows that still hold texts, to time predictions with
	hashed   *Plan         // makes and measures the students; nil if there are none
}

// newPlan prepares the job that a push of the model would run. The student learns from public,
// which may be empty.
func newPlan(p *jobfile.Pushed, public []schemas.Row) (*Plan, error) {
	p.Name = "compress"
	req, _, err := p.Job()
	if err != nil {
		return nil, err
	}
	w := &Plan{maker: variants.Maker{Spec: req.Spec, Float: p.Model}}
	if len(public) > 0 {
		req.Spec.Public = []byte("given") // in place of the id that a coordinator gives the rows
		w.maker.Public = features(p.Model, public)
	}
	if w.maker.Job, err = jobspec.Parse(req.Spec, nil); err != nil {
		return nil, err
	}
	if w.names = jobspec.Variants(req.Spec); slices.Contains(w.names, model.VariantStudent) {
		_, err = w.maker.Job.Student(req.Spec)
	}
	return w, err
}

// fromModel prepares the variants of a model file.
func (f *StudentFlags) fromModel(
	ctx context.Context, t *cli.Terminal, source modelfile.Source, path string, prune cli.Percent,
) (*Plan, error) {
	m, rows, err := source.Load(ctx, t, path)
	if err != nil {
		return nil, err
	}
	p := &jobfile.Pushed{Prune: prune}
	if p.Model, err = compressible(m, path); err != nil {
		return nil, err
	}
	if err := f.into(p); err != nil {
		return nil, err
	}
	if !jobfile.HasWeights(p.Model) {
		p.Prune = 0
	}
	public, rows, err := f.studentRows(t, source, m.Schema, rows)
	if err != nil {
		return nil, err
	}
	if vectors.Needed(m.Schema) {
		return f.withEncoders(ctx, t, p, *source.Encoders, public, rows)
	}
	w, err := newPlan(p, public)
	if err != nil {
		return nil, err
	}
	if len(w.names) == 1 {
		return nil, fmt.Errorf("%s has no weights to quantise, prune or distil; to teach a student "+
			"its answers, use --teacher-outputs", path)
	}
	if i := slices.Index(w.names, model.VariantStudent); i >= 0 && f.Student == none {
		w.names = w.names[:i]
	}
	w.eval = evaluator{rows: rows, labelled: true}
	return w, nil
}

// compressible returns a model in choir's own layers as the float32 variant.
func compressible(m *model.Model, path string) (*model.Model, error) {
	if m.Quantised != nil {
		return nil, usererr.WithHint(fmt.Errorf("%s has int8 weights, want float32", path),
			"compress the file that they were made from; for a release, get it with "+
				"choir model pull NAME --variant float32")
	}
	m, err := m.Native()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	m.Variant = model.VariantFloat32
	return m, nil
}

// studentRows returns the rows that a student learns from, and the validation rows that remain.
func (f *StudentFlags) studentRows(
	t *cli.Terminal, source modelfile.Source, schema *schemas.Schema, validation []schemas.Row,
) (public, rest []schemas.Row, err error) {
	if f.Student == none {
		return nil, validation, nil
	}
	if f.Public == "" || jobfile.SameFile(f.Public, source.Validation) {
		teach, gate := jobfile.Divide(t.Err, schema, len(validation), f.Public != "")
		return pick(validation, teach), pick(validation, gate), nil
	}
	public, err = source.Rows(t, f.Public, schema, true)
	if err != nil && vectors.Needed(schema) {
		public, err = f.publicTexts(t, source, schema, validation, err)
	}
	if err != nil {
		return nil, nil, err
	}
	jobfile.WarnOfOverlap(t.Err, schema, public, validation)
	return public, validation, nil
}

// run makes and measures the variants. keep gets each with its file, and says where it is kept.
func (w *Plan) run(
	ctx context.Context, stages *cli.Stages, keep func(*model.Model, []byte) (string, error),
) (*Result, error) {
	w.maker.Progress = stages
	r := &Result{Rows: len(w.eval.rows), MetricRows: len(w.eval.metricRows)}
	if w.recorded != nil {
		teacher, err := w.eval.measureRecorded(w.maker.Float, w.recorded)
		if err != nil {
			return nil, err
		}
		r.Variants = append(r.Variants, teacher)
	}
	for _, name := range w.names {
		stages.Begin("making " + name)
		own := w.planFor(name)
		m, err := own.maker.Make(ctx, name)
		if err != nil {
			return nil, err
		}
		stages.Begin("measuring " + name)
		v, err := own.measure(m, keep)
		if err != nil {
			return nil, err
		}
		if v.Reason != "" && name != model.VariantFloat32 {
			if v.Hint, err = w.hint(ctx, name); err != nil {
				return nil, err
			}
		}
		r.Variants = append(r.Variants, v)
	}
	return r, ctx.Err()
}

// hint says what to do about a variant that has missed its gate. For a pruned one it tries half the
// share, until one passes.
func (w *Plan) hint(ctx context.Context, name string) (string, error) {
	if full := w.eval.teacher; !full.task.Within(&full.sums, &full.sums, 0) {
		return "give validation rows of both classes", nil
	}
	if w.planFor(name) != w {
		return "n-grams know only the words that they have seen; give more texts with --public, " +
			"which need no labels", nil
	}
	if w.recorded != nil { // the student is the model, so it cannot be left out
		return "let the teacher answer more rows, or try a larger --student or more " +
			"--student-epochs", nil
	}
	if name != model.VariantPrunedInt8 {
		return gate.Cure(name, true), nil
	}
	spec, asked := w.maker.Spec, w.maker.Spec.PrunePercent
	defer func() { spec.PrunePercent = asked }()
	for spec.PrunePercent > 1 && ctx.Err() == nil {
		spec.PrunePercent /= 2
		m, err := w.maker.Make(ctx, name)
		if err != nil {
			return "", err
		}
		a, err := w.eval.evaluate(m, m.Predictor())
		if err != nil {
			return "", err
		}
		if a.gateFailure(name, w.eval.teacher, spec.GatePrunedPpm) == "" {
			return fmt.Sprintf("it passes with --prune %d%%", spec.PrunePercent), nil
		}
	}
	return "no smaller share passes; leave it out with --prune 0%", nil
}

func (w *Plan) measure(
	m *model.Model, keep func(*model.Model, []byte) (string, error),
) (v Variant, err error) {
	ppm, err := state.Gate(w.maker.Spec, m.Variant)
	if err != nil {
		return v, err
	}
	file, err := m.Encode()
	if err == nil {
		file, err = w.encoders.Attach(file, m.Schema)
	}
	if err != nil {
		return v, err
	}
	if v, err = w.eval.measure(m, ppm); err != nil {
		return v, err
	}
	asked := w.eval.rows
	if w.texts != nil {
		asked = w.texts
	}
	took, err := latency(file, m.Schema, asked)
	if err != nil {
		return v, err
	}
	v.Bytes, v.Latency = len(file), took.Seconds()
	v.File, err = keep(m, file)
	return v, err
}

// features returns the features of rows, which need no labels.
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
