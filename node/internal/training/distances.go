package training

import (
	"context"

	"choir.example/internal/eval/gate"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// comparer measures how far the predictions of each variant are from those of its full model. It
// must be given the candidates in order.
type comparer struct {
	layout        gate.Layout
	full, current *gate.Recorder  // full is nil when the next candidate is a full model
	distances     []gate.Distance // each variant's distance from the full model so far
	scalars       []int64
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

// next finishes the current candidate.
func (c *comparer) next() {
	if c.full == nil {
		c.full = c.current
		return
	}
	c.distances = append(c.distances, gate.DistanceBetween(c.full, c.current))
	if len(c.distances) == c.layout.Variants-1 {
		c.scalars = append(c.scalars, gate.Scalars(c.distances)...)
		c.full, c.distances = nil, nil
	}
}

// compare is like evaluateModel, but also compares a variant's predictions with those of the full
// model. If the model is also reviewed (see package review), it is run twice, because a review
// reads different rows in a different order.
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
	if e, err = w.runValidation(ctx, t, s, m, &r.comparer); err == nil {
		r.comparer.next()
	}
	return e, err
}
