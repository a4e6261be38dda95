// Package acceptance says how models do on a node's own rows: whether a release does clearly worse
// than the one in use, and how good a model is that was trained on these rows alone.
//
//	err := evaluator.CheckWorse(released, version, basis)
//	alone, figure, err := compare.Alone(ctx, job, spec, rows, pause)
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
	// leastErrors is how many standard errors a loss must reach. So of a thousand nodes only a few
	// refuse a release that is as good as the one before.
	leastErrors = 3
	// keptErrors is that while a refusal stands. The refused release is tested again with each new
	// row, and a recurring job sends a like one each night. None of them must pass by chance.
	keptErrors = 1
	// leastRows is the size of the smallest window. It can show a gross loss.
	leastRows = 5
	// mostRows is the number of newest rows on which releases are compared. Their losses are kept.
	mostRows = 1 << 16
	// mostUnencoded is that number while the background is far behind with their texts. A release
	// does not wait for the owner's hours, so its check must stay a matter of seconds.
	mostUnencoded = 256
)

// measured is how a model does on rows.
type measured struct {
	figure    task.Figure
	value     *float64  // nil if the rows do not tell
	losses    []float32 // of the first rows, up to mostRows
	minEffect eval.MinEffect
}

// measure measures a model on the validation rows of a reader.
func measure(m *model.Model, loss *review.Loss, from *examples.Reader) (r measured, _ error) {
	var sum model.Evaluation
	err := from.Validation(func(rows []schemas.Row, has [][]int32) {
		r.losses = loss.Evaluate(r.losses, rows, has, &sum)
		r.losses = r.losses[:min(len(r.losses), mostRows)]
	})
	judge, _ := task.OfModel(m) // the loss has it
	r.figure, r.minEffect = judge.Figures()[0], loss.MinEffect()
	if values := task.Values(judge, &sum); values != nil {
		r.value = value(values[0])
	}
	return r, err
}

func value(millionths int64) *float64 {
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
) (before, now measured, err error) {
	most := mostRows
	if rows.IsFarBehind(m.Schema) || rows.IsFarBehind(old.Schema) {
		most = mostUnencoded
	}
	rows.Limit(store.Validation, most)
	oldRows, terms, newLoss := rows, m, review.NewLossAs
	if !review.Comparable(m.Schema, old.Schema) { // it reads what the rows of the new one lack
		if oldRows, err = rows.As(old.Schema); err != nil {
			return before, now, err
		}
		oldRows.Limit(store.Validation, most)
		oldRows.Common(rows)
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
// chance explains, and the figure that people see confirms it. It returns what shows that.
func (r measured) clearlyWorse(
	than measured, errors float64,
) (title string, before, now float64, worse bool) {
	if len(r.losses) != len(than.losses) {
		return // they are not of the same rows
	}
	c := eval.Compare(than.losses, r.losses)
	if !c.Worse(errors, r.minEffect) {
		return
	}
	if r.value == nil || than.value == nil || r.figure.Key != than.figure.Key {
		before, now = c.MeanLosses()
		return "loss", before, now, true
	}
	before, now = *than.value, *r.value
	if r.figure.Lower { // an error, which the loss has tested
		return r.figure.Title, before, now, now > before
	}
	// A share p may fall by chance. Its standard error is at most √(p(1−p)/n). An AUC is a share of
	// pairs, and may rest on a few rows of one label, so it takes the largest such error.
	p := (before + now) / 2
	if r.figure.Key == "auc" {
		p = .5
	}
	chance := errors / leastErrors * eval.ProportionStdErr(p, float64(c.Rows()))
	return r.figure.Title, before, now, before-now > chance
}
