package modelcompress

import (
	"context"
	"fmt"

	"choir.example/internal/eval/gate"
	"choir.example/internal/state"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
)

// Run builds and evaluates the variants. It passes each variant to save as soon as it is evaluated,
// whether or not it passes its quality gate. A Plan can be run only once.
func (p *Plan) Run(ctx context.Context, save SaveFunc) (*Result, error) {
	r := &Result{Rows: len(p.eval.rows), MetricRows: len(p.eval.metricRows)}
	if p.recorded != nil {
		teacher, err := p.eval.measureRecorded(p.maker.Float, p.recorded)
		if err != nil {
			return nil, err
		}
		r.Variants = append(r.Variants, teacher)
	}
	for _, name := range p.names {
		p.maker.Progress.Begin("building " + name)
		own := p.planFor(name)
		m, err := own.maker.Build(ctx, name)
		if err != nil {
			return nil, err
		}
		p.maker.Progress.Begin("evaluating " + name)
		v, err := own.measure(m, save)
		if err != nil {
			return nil, err
		}
		if v.Reason != "" && name != model.VariantFloat32 {
			if v.Hint, err = p.hint(ctx, name); err != nil {
				return nil, err
			}
		}
		r.Variants = append(r.Variants, v)
	}
	return r, ctx.Err()
}

// planFor returns the plan that builds and evaluates the given variant.
func (p *Plan) planFor(variant string) *Plan {
	if p.hashed == nil || !isStudent(variant) {
		return p
	}
	p.hashed.maker.Progress, p.hashed.eval.teacher = p.maker.Progress, p.eval.teacher
	return p.hashed
}

func (p *Plan) measure(m *model.Model, save SaveFunc) (v Variant, err error) {
	ppm, err := state.Gate(p.maker.Spec, m.Variant)
	if err != nil {
		return v, err
	}
	file, err := m.Encode()
	if err == nil && vectors.NeedsEncoder(m.Schema) {
		file, err = p.encoders.Attach(file, m.Schema)
	}
	if err != nil {
		return v, err
	}
	if v, err = p.eval.measure(m, ppm); err != nil {
		return v, err
	}
	timed := p.eval.rows
	if p.texts != nil {
		timed = p.texts
	}
	took, err := latency(file, m.Schema, timed)
	if err != nil {
		return v, err
	}
	v.Bytes, v.Latency = len(file), took.Seconds()
	v.File, err = save(m, file)
	return v, err
}

// hint returns advice for a variant that fails its quality gate.
func (p *Plan) hint(ctx context.Context, name string) (string, error) {
	switch teacher := p.eval.teacher; {
	case !teacher.task.Within(&teacher.sums, &teacher.sums, 0):
		return "provide validation rows of both classes", nil
	case p.planFor(name) != p:
		return "an n-gram model knows only the words in its training data; provide more texts with " +
			"--public (labels are not needed)", nil
	// The usual hint suggests skipping the student model. That is not possible when distilling from
	// a teacher's recorded predictions, because students are then the only variants.
	case p.recorded != nil:
		return "record the teacher's predictions for more rows, or try a larger --student or more " +
			"--student-epochs", nil
	case name == model.VariantPrunedInt8:
		return p.pruningHint(ctx)
	}
	return gate.Hint(name, true), nil
}

// pruningHint returns advice for a pruned variant that failed its quality gate. It repeatedly
// halves the pruning percentage, and suggests the first percentage that passes the gate.
func (p *Plan) pruningHint(ctx context.Context) (string, error) {
	const name = model.VariantPrunedInt8
	spec, requested := p.maker.Spec, p.maker.Spec.PrunePercent
	defer func() { spec.PrunePercent = requested }()
	for spec.PrunePercent > 1 && ctx.Err() == nil {
		spec.PrunePercent /= 2
		m, err := p.maker.Build(ctx, name)
		if err != nil {
			return "", err
		}
		e, err := p.eval.evaluate(m, m.Predictor())
		if err != nil {
			return "", err
		}
		if e.gateFailure(name, p.eval.teacher, spec.GatePrunedPpm) == "" {
			return fmt.Sprintf("the variant passes with --prune %d%%", spec.PrunePercent), nil
		}
	}
	return "the variant also fails its quality gate with less pruning; skip this variant with " +
		"--prune 0%", nil
}
