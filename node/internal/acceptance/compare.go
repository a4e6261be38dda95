// Package acceptance evaluates models on a node's own rows. It rejects a release that is
// significantly worse than the one in use. It also compares the release in use with a local model,
// which is trained on this node's rows only. The main type is Evaluator.
//
//	err := evaluator.CheckWorse(released, version, basis)
//	local, metric, err := acceptance.TrainLocal(ctx, job, spec, rows, pause)
package acceptance

import (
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
	// refusedZScore replaces minZScore while a rejection is in force. The lower value makes it
	// harder for a release to be accepted. This is needed because the test is repeated often and
	// could pass by chance: the rejected release is retested whenever rows arrive, and a recurring
	// job sends a similar release every night.
	refusedZScore = 1
	// minRows is the minimum number of rows in an evaluation window. It is enough to detect a very
	// large increase in loss.
	minRows = 5
	// maxRows is the maximum number of rows, newest first, on which releases are compared. Their
	// losses are kept in memory.
	maxRows = 1 << 16
	// maxUnencodedRows replaces maxRows while many of the rows' texts are still waiting to be
	// encoded as vectors. Releases are checked even outside the node's training hours, so the check
	// must take only seconds.
	maxUnencodedRows = 256
)

// measurement holds a model's metric and per-row losses on a set of rows.
type measurement struct {
	metric    task.Figure
	value     *float64  // nil if the metric is undefined on these rows
	losses    []float32 // losses of the first maxRows rows
	minEffect eval.MinEffect
}

// measure evaluates a model on the reader's validation rows.
func measure(m *model.Model, loss *review.Loss, from *examples.Reader) (r measurement, _ error) {
	var sum model.Evaluation
	err := from.Validation(func(rows []schemas.Row, has [][]int32) {
		r.losses = loss.Evaluate(r.losses, rows, has, &sum)
		r.losses = r.losses[:min(len(r.losses), maxRows)]
	})
	labelTask, _ := task.OfModel(m) // cannot fail, because creating loss checked the task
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

// measureBoth evaluates the model in use (old), using its predictor p, and then the new model m.
// The row reader must use the schema of m.
func measureBoth(
	old *model.Model, p task.Predictor, m *model.Model, rows *examples.Reader,
) (before, now measurement, err error) {
	limit := maxRows
	if rows.HasLargeBacklog(m.Schema) || rows.HasLargeBacklog(old.Schema) {
		limit = maxUnencodedRows
	}
	rows.Limit(store.Validation, limit)
	oldRows, terms, newLoss := rows, m, review.NewLossAs
	// the old model needs columns that the new schema lacks
	if !review.Comparable(m.Schema, old.Schema) {
		if oldRows, err = rows.As(old.Schema); err != nil {
			return before, now, err
		}
		oldRows.Limit(store.Validation, limit)
		oldRows.Intersect(rows)
		terms, newLoss = old, review.NewLoss
	}
	loss, err := newLoss(old, p, m.Statistics)
	if err == nil {
		before, err = measure(terms, loss, oldRows)
	}
	if err == nil {
		loss, err = review.NewLoss(m, m.Predictor(), m.Statistics)
	}
	if err == nil {
		now, err = measure(m, loss, rows)
	}
	return before, now, err
}

// clearlyWorse reports whether r is worse than the other measurement. This requires a significantly
// higher loss, and the user-facing metric must confirm the difference. It also returns the title
// and the two values of the metric that shows the difference.
func (r measurement) clearlyWorse(
	than measurement, zScore float64,
) (title string, before, now float64, worse bool) {
	if len(r.losses) != len(than.losses) {
		return // the models were evaluated on different rows
	}
	c := eval.Compare(than.losses, r.losses)
	if !c.Worse(zScore, r.minEffect) {
		return
	}
	if r.value == nil || than.value == nil || r.metric.Key != than.metric.Key {
		before, now = c.MeanLosses()
		return "loss", before, now, true
	}
	before, now = *than.value, *r.value
	if r.metric.Lower { // for an error metric, the loss test above has established significance
		return r.metric.Title, before, now, now > before
	}
	// A proportion p can drop by chance, with a standard error of at most √(p(1−p)/n). An AUC is a
	// proportion of pairs and may depend on a few rows of one class, so it uses the largest
	// possible error, at p = 0.5.
	p := (before + now) / 2
	if r.metric.Key == "auc" {
		p = .5
	}
	noise := zScore / minZScore * eval.ProportionStdErr(p, float64(c.Rows()))
	return r.metric.Title, before, now, before-now > noise
}
