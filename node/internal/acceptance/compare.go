// Package acceptance evaluates models on a node's own rows. It rejects a release that is
// significantly worse than the one in use. It also compares the release in use with a local model,
// which is trained on this node's rows only. The main type is Evaluator.
//
//	err := evaluator.CheckWorse(ctx, released, version, basis)
//	local, metric, err := acceptance.TrainLocal(ctx, job, spec, rows, pause)
package acceptance

import (
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

const (
	// minZScore is the increase in loss, in standard errors, at which a release is rejected. At
	// this threshold, only a few nodes in a thousand reject a release that is as good as the
	// previous one.
	minZScore = 3
	// refusedZScore replaces the threshold minZScore once the node has rejected a release of the
	// model. It is lower than minZScore, which makes a release harder to accept.
	//
	// The stricter threshold is needed because the node then runs many tests. It retests the
	// rejected release whenever rows arrive, and a recurring job may send a similar release every
	// night. With minZScore, one of these tests could pass by chance.
	refusedZScore = 1
	// minRows is the minimum number of validation rows on which a release is evaluated. Even this
	// small number is enough to detect a very large increase in loss.
	minRows = 5
	// maxRows limits the comparison of two releases to this many of the newest rows. The loss of
	// each row is kept in memory.
	maxRows = 1 << 16
	// maxUnencodedRows limits the number of rows used to compare releases. It applies while many of
	// the table's texts still await the slow conversion to embedding vectors. A comparison must
	// take only seconds, because it can run outside the node's training hours.
	maxUnencodedRows = 256
)

// measurement holds a model's metric and per-row losses on a set of rows.
type measurement struct {
	metric    task.Figure
	value     *float64  // nil if the metric is undefined on these rows
	losses    []float32 // losses of the first maxRows rows
	groups    []int     // the number of each such row's group
	periods   []int     // the number of each group's period; empty without splitBy
	minEffect eval.MinEffect
}

// measure evaluates a model on the reader's validation rows, without the hidden inputs.
func measure(
	m *model.Model, loss *review.Loss, from *examples.Reader, hidden hiddenInputs,
) (r measurement, _ error) {
	var sum model.Evaluation
	groups, dated := schemas.NewGroupCounter(m.Schema), from.DatedSchema()
	clusters, byPeriod := schemas.NewClusterCounter(dated), schemas.PeriodsOf(dated).Exist()
	err := from.Validation(func(rows []schemas.Row, has [][]int32) {
		r.losses = loss.Evaluate(r.losses, hidden.apply(rows), has, &sum)
		r.losses = r.losses[:min(len(r.losses), maxRows)]
		for _, row := range rows[:len(r.losses)-len(r.groups)] {
			r.groups = append(r.groups, groups.Add(row))
			if byPeriod && len(r.periods) < groups.Count() {
				r.periods = append(r.periods, clusters.Add(row))
			}
		}
	})
	// The error can be ignored: the model's task was already checked when `loss` was created.
	labelTask, _ := task.OfModel(m)
	r.metric, r.minEffect = labelTask.Figures()[0], loss.MinEffect()
	if values := task.Values(labelTask, &sum); values != nil {
		r.value = fromMillionths(values[0])
	}
	return r, err
}

func fromMillionths(millionths int64) *float64 {
	if millionths == task.Unknown {
		return nil
	}
	v := float64(millionths) / 1e6
	return &v
}

// measureBoth evaluates the served model (`old`, with predictor p) and the new model (m) on the
// same validation rows. `rows` must use the new model's schema.
func measureBoth(
	old *model.Model, p task.Predictor, m *model.Model, rows *examples.Reader,
) (before, now measurement, err error) {
	limit := maxRows
	if rows.HasLargeBacklog(m.Schema) || rows.HasLargeBacklog(old.Schema) {
		limit = maxUnencodedRows
	}
	rows.Limit(store.Validation, limit)
	oldRows, terms, newLoss := rows, m, review.NewLossAs
	var hidden hiddenInputs
	// If the served model cannot read rows in the new schema, for example because a column was
	// removed, read the rows a second time in the served model's own schema.
	if !review.Comparable(m.Schema, old.Schema) {
		if oldRows, err = rows.As(old.Schema); err != nil {
			return before, now, err
		}
		oldRows.Limit(store.Validation, limit)
		oldRows.Intersect(rows)
		terms, newLoss, hidden = old, review.NewLoss, removedInputs(old.Schema, m.Schema)
	}
	oldPredictor, oldFailure := checked(old, p)
	newPredictor, newFailure := checked(m, m.Predictor())
	loss, err := newLoss(old, oldPredictor, m.Statistics)
	if err == nil {
		before, err = measure(terms, loss, oldRows, hidden)
	}
	if err == nil {
		loss, err = review.NewLoss(m, newPredictor, m.Statistics)
	}
	if err == nil {
		now, err = measure(m, loss, rows, hiddenInputs{})
	}
	switch {
	case err != nil:
	case newFailure() != nil:
		err = ErrTrainerFailed
	case oldFailure() != nil:
		err = errServedFailed
	}
	return before, now, err
}

// errServedFailed is retried once. If it persists, the release in use no longer works, for example
// because the owner has installed another base, and the new one is accepted.
var errServedFailed = errors.New("the trainer failed to evaluate the release in use")

// checked returns a predictor for m, and a function that returns its trainer's first error. Without
// it, a failure would look like the worst possible loss.
func checked(m *model.Model, p task.Predictor) (_ task.Predictor, failure func() error) {
	if m.External == nil || m.External.Predict == nil {
		return p, func() error { return nil }
	}
	trainer := &task.Asking{Ask: m.External.Predict}
	return trainer, trainer.Err
}

// clearlyWorse reports whether measurement r is worse than the measurement `than`. The loss must be
// significantly higher, and the model's main metric, such as accuracy, must also be worse. If that
// metric cannot be compared, the loss alone decides. clearlyWorse also returns the metric's title
// and both of its values, for use in a message.
func (r measurement) clearlyWorse(
	than measurement, zScore float64,
) (title string, before, now float64, worse bool) {
	if len(r.losses) != len(than.losses) {
		return // The two models were evaluated on different rows, so their losses cannot be compared.
	}
	than.losses, r.losses = sumByGroup(than.losses, r.groups), sumByGroup(r.losses, r.groups)
	c := eval.CompareByPeriod(than.losses, r.losses, r.periods)
	if !c.Worse(zScore, r.minEffect) {
		return
	}
	if r.value == nil || than.value == nil || r.metric.Key != than.metric.Key {
		before, now = c.MeanLosses()
		return "loss", before, now, true
	}
	before, now = *than.value, *r.value
	if r.metric.Lower {
		// Lower values of this metric are better, as with RMSE. The loss was already found to be
		// significantly worse, so any increase in the metric is enough.
		return r.metric.Title, before, now, now > before
	}
	// Metrics for which higher is better, such as accuracy, are proportions. A decrease matters
	// only if it exceeds the sampling noise. For a proportion p of n rows, the standard error is at
	// most √(p(1−p)/n). For an AUC, use p = 0.5, which gives the largest error, because an AUC may
	// depend on only a few rows of a rare class.
	p := (before + now) / 2
	if r.metric.Key == "auc" {
		p = .5
	}
	noise := zScore / minZScore * eval.ProportionStdErr(p, float64(c.Rows()))
	return r.metric.Title, before, now, before-now > noise
}
