// Package acceptance evaluates models on a node's own rows. It refuses a release that is
// significantly worse than the one in use, and compares the release in use with a local model,
// which is trained on this node's rows only.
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
	// minZScore is how many standard errors a loss must reach. So of a thousand nodes only a few
	// refuse a release that is as good as the one before.
	minZScore = 3
	// refusedZScore is that while a refusal stands. The refused release is tested again with each
	// new row, and a recurring job sends a like one each night. None of them must pass by chance.
	refusedZScore = 1
	// minRows is the size of the smallest window. It can show a gross loss.
	minRows = 5
	// maxRows is the number of newest rows on which releases are compared. Their losses are kept.
	maxRows = 1 << 16
	// maxUnencodedRows is that number while the background is far behind with their texts. A
	// release does not wait for the owner's hours, so its check must stay a matter of seconds.
	maxUnencodedRows = 256
)

// measurement is how a model does on rows.
type measurement struct {
	metric    task.Figure
	value     *float64  // nil if the rows do not tell
	losses    []float32 // of the first rows, up to maxRows
	minEffect eval.MinEffect
}

// measure measures a model on the validation rows of a reader.
func measure(m *model.Model, loss *review.Loss, from *examples.Reader) (r measurement, _ error) {
	var sum model.Evaluation
	err := from.Validation(func(rows []schemas.Row, has [][]int32) {
		r.losses = loss.Evaluate(r.losses, rows, has, &sum)
		r.losses = r.losses[:min(len(r.losses), maxRows)]
	})
	labelTask, _ := task.OfModel(m) // the loss has it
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

// measureBoth measures the model in use, whose predictor is p, and then a new one. The reader has
// the new one's schema.
func measureBoth(
	old *model.Model, p task.Predictor, m *model.Model, rows *examples.Reader,
) (before, now measurement, err error) {
	limit := maxRows
	if rows.HasLargeBacklog(m.Schema) || rows.HasLargeBacklog(old.Schema) {
		limit = maxUnencodedRows
	}
	rows.Limit(store.Validation, limit)
	oldRows, terms, newLoss := rows, m, review.NewLossAs
	if !review.Comparable(m.Schema, old.Schema) { // it reads what the rows of the new one lack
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

// clearlyWorse reports whether a model's loss is above another's on the same rows, by more than
// chance explains, and the metric that people see confirms it. It returns what shows that.
func (r measurement) clearlyWorse(
	than measurement, zScore float64,
) (title string, before, now float64, worse bool) {
	if len(r.losses) != len(than.losses) {
		return // they are not of the same rows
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
	if r.metric.Lower { // an error, which the loss has tested
		return r.metric.Title, before, now, now > before
	}
	// A share p may fall by chance. Its standard error is at most √(p(1−p)/n). An AUC is a share of
	// pairs, and may rest on a few rows of one label, so it takes the largest such error.
	p := (before + now) / 2
	if r.metric.Key == "auc" {
		p = .5
	}
	noise := zScore / minZScore * eval.ProportionStdErr(p, float64(c.Rows()))
	return r.metric.Title, before, now, before-now > noise
}
