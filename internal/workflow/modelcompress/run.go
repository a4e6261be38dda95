package modelcompress

import (
	"context"
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/eval/gate"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
)

// Run makes and measures the variants. It passes each to save as soon as it is measured, whether or
// not it passes its gate. A Plan can be run once.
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
		p.maker.Progress.Begin("making " + name)
		own := p.planFor(name)
		m, err := own.maker.Build(ctx, name)
		if err != nil {
			return nil, err
		}
		p.maker.Progress.Begin("measuring " + name)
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

// planFor returns the plan that makes and measures a variant.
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

// hint says what to do about a variant that fails its gate.
func (p *Plan) hint(ctx context.Context, name string) (string, error) {
	switch teacher := p.eval.teacher; {
	case !teacher.task.Within(&teacher.sums, &teacher.sums, 0):
		return "give validation rows of both classes", nil
	case p.planFor(name) != p:
		return "n-grams know only the words that they have seen; give more texts with --public, " +
			"which need no labels", nil
	case p.recorded != nil: // the student is the model, so it cannot be left out
		return "let the teacher answer more rows, or try a larger --student or more " +
			"--student-epochs", nil
	case name == model.VariantPrunedInt8:
		return p.pruningHint(ctx)
	}
	return gate.Hint(name, true), nil
}

// pruningHint halves the pruned share until the variant passes its gate.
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
			return fmt.Sprintf("it passes with --prune %d%%", spec.PrunePercent), nil
		}
	}
	return "no smaller share passes; leave it out with --prune 0%", nil
}
