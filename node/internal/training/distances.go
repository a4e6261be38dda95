package training

import (
	"context"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/gate"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// comparer measures how much the predictions of each variant, such as int8, differ from those of
// the full model from which the variant was derived. The models must be evaluated in the task's
// order: a full model first, followed by its variants.
type comparer struct {
	layout gate.Layout
	// `full` holds the predictions of the full model. It is set from the end of that model's
	// evaluation until its last variant has been evaluated, and is nil otherwise. `current` holds
	// the predictions of the model that is being evaluated.
	full, current *gate.Recorder
	// all holds, for each model evaluated so far, how much its predictions differ from its full
	// model's.
	all     []gate.Distance
	scalars []int64
}

// wrap returns a predictor that calls p and records its predictions in the comparer. If c is nil,
// it returns p.
func (c *comparer) wrap(m *model.Model, p task.Predictor) task.Predictor {
	if c == nil {
		return p
	}
	c.current = gate.NewRecorder(m, p)
	return c.current
}

// next is called after each model has been evaluated. If that model is a full model, its
// predictions are kept as the reference. If it is a variant, its predictions are compared with the
// reference.
func (c *comparer) next() {
	if c.full == nil {
		c.full = c.current
		c.all = append(c.all, gate.Distance{})
		return
	}
	c.all = append(c.all, gate.DistanceBetween(c.full, c.current))
	if n := c.layout.Variants; len(c.all)%n == 0 {
		c.scalars = append(c.scalars, gate.Scalars(c.all[len(c.all)-n+1:])...)
		c.full = nil
	}
}

// compare is like evaluateModel, but also compares a variant's predictions with those of the full
// model.
//
// If `reviewed` is true, compare also collects statistics for detecting concept drift (see package
// review). This requires running the model a second time, because the statistics use other rows
// than the evaluation does, and read them in another order.
func (w *Trainer) compare(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, m *model.Model, reviewed bool, r *reviewer,
) (e model.Evaluation, err error) {
	if reviewed {
		_, err = w.review(ctx, t, s, m, r)
	} else {
		err = w.openRunner(t, s, m)
	}
	if err != nil {
		return e, err
	}
	if e, err = w.runValidation(ctx, t, s, m, &r.comparer); err != nil {
		return e, err
	}
	r.comparer.next()
	if m.Problem() == schemas.Totals { // the evaluation is that of the mix
		return w.review(ctx, t, s, m, &reviewer{unit: r.unit})
	}
	return e, nil
}
