package training

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	choirv1 "choir.example/proto/choir/v1"
)

// reviewer accumulates the node's review while the candidate models of an evaluation round are
// evaluated one at a time. A review holds additional statistics that are used to detect concept
// drift; see package review.
type reviewer struct {
	own review.NodeReview
	// `unit` holds the column statistics of the first model that is evaluated. The losses of all
	// models are scaled with these statistics, to make them comparable.
	unit *schemas.Statistics
	// evalLosses holds each model's loss on each validation row in the task's evaluation window.
	// The losses are kept only if the task compares the models with the one that is currently
	// served.
	evalLosses [][]float32
	// periods numbers the period of each of those rows. It is empty without splitBy.
	periods []int

	comparer comparer
	scores   bool // whether each model gets a scorecard
	cards    scorecards
}

// checkReviewed validates t.Reviewed, which lists the models for which the task requests concept
// drift statistics. A correctly working leader never sends an invalid list.
func checkReviewed(t *choirv1.Task, s *ParsedJob) error {
	n := len(t.Reviewed)
	switch {
	case t.Scorecards && (!s.Declared.AllowsScorecards() || s.Schema.Problem() == schemas.Texts):
		return fmt.Errorf("job %s: invalid task: this kind of job has no scorecards", t.Job.Name)
	case n == 0 && !t.AgainstServed:
		return nil
	case s.Schema == nil || s.Masks().On && t.Grouping == 0:
		return fmt.Errorf("job %s: invalid task: comparing models requires a schema; a masked job also "+
			"requires fixed sets of nodes", t.Job.Name)
	case n == 0 || n > review.MaxModels || t.Reviewed[0] != 0 || t.AgainstServed && n == 1 ||
		!slices.IsSorted(t.Reviewed) || len(slices.Compact(slices.Clone(t.Reviewed))) < n ||
		int64(t.Reviewed[n-1]) >= int64(len(t.Candidates)):
		return fmt.Errorf("job %s: invalid task: the %d models to compare are not an ordered subset of "+
			"the %d candidates",
			t.Job.Name, n, len(t.Candidates))
	}
	return nil
}

// review is like evaluateModel, but also adds the model's concept drift statistics to r (see
// package review). It runs the model once on every validation row. The returned evaluation covers
// only the rows in the task's evaluation window.
func (w *Trainer) review(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, m *model.Model, r *reviewer,
) (e model.Evaluation, err error) {
	if err := w.openRunner(t, s, m); err != nil {
		return e, err
	}
	p := &task.Asking{Ask: w.runner.predictor(ctx)}
	rows, loss, err := w.lossOnOwnInputs(s, m, p, r.unit)
	if err == nil && r.scores {
		err = r.cards.observe(w.rows, s, m, loss, rows == w.rows)
	}
	if err != nil {
		return e, err
	}
	var ages [review.Bands]eval.Sample
	if rows == nil { // without its inputs, the served model would seem worse than it is
		r.periods = nil
		clear(r.evalLosses)
		r.add(t, ages, nil, loss.MinEffect())
		return e, nil
	}
	var losses, kept []float32
	dated, byPeriod := rows.DatedSchema(), eval.ByPeriod{}
	periods, clusters := schemas.PeriodsOf(dated), schemas.NewClusterCounter(dated)
	r.periods = nil
	err = rows.ByAge(func(band int, inEvalWindow bool, c examples.Chunk) error {
		var sum *model.Evaluation
		if inEvalWindow {
			sum = &e
		}
		losses = loss.Evaluate(losses[:0], c.Rows, c.OwnedItems, sum)
		for i, l := range losses {
			ages[band].Add(float64(l))
			if period, ok := periods.Of(c.Rows[i]); ok {
				byPeriod.Add(period, float64(l))
			}
			if inEvalWindow && periods.Exist() {
				r.periods = append(r.periods, clusters.Add(c.Rows[i]))
			}
		}
		if inEvalWindow && t.AgainstServed {
			kept = append(kept, losses...)
		}
		return cmp.Or(p.Err(), r.cards.err, ctx.Err())
	})
	if err != nil {
		return e, err
	}
	excess := byPeriod.ExcessVariance()
	for band := range ages {
		ages[band].Squares += excess * float64(ages[band].Count)
	}
	r.add(t, ages, kept, loss.MinEffect())
	err = w.addMisses(s, &e)
	return e, err
}

// lossOnOwnInputs returns the loss of model m, and the reader of the rows to pass to it. These are the
// job's rows. If m reads columns or values that the job's schema lacks, they have m's own inputs. The
// reader is nil if the table cannot supply those.
func (w *Trainer) lossOnOwnInputs(
	s *ParsedJob, m *model.Model, p task.Predictor, unit *schemas.Statistics,
) (*examples.Reader, *review.Loss, error) {
	if inputs := review.OwnInputs(s.Schema, m.Schema); inputs != nil {
		rows, err := w.rows.SameRowsAs(inputs)
		if err != nil {
			return nil, nil, err
		}
		loss, err := review.NewLossOn(inputs, m, p, unit)
		return rows, loss, err
	}
	loss, err := review.NewLossAs(m, p, unit)
	return w.rows, loss, err
}

// add records the next model's losses: by age band, and for each row in the evaluation window.
func (r *reviewer) add(
	t *choirv1.Task, ages [review.Bands]eval.Sample, kept []float32, minEffect eval.MinEffect,
) {
	r.own.Ages = append(r.own.Ages, ages)
	if len(r.own.Ages) < len(t.Reviewed) || !t.AgainstServed {
		r.evalLosses = append(r.evalLosses, kept)
		return
	}
	// The model that was just evaluated is the served model. Compare its loss on each row with that
	// of every model evaluated before it. All models were given the same rows in the same order.
	for _, losses := range r.evalLosses {
		r.own.Gains = append(r.own.Gains, eval.CompareByPeriod(kept, losses, r.periods))
	}
	r.own.MinEffect = minEffect
}

// finishReview completes the node's concept drift statistics. It adds the row counts, and the
// number of values in each column that do not fit the job's schema or column statistics. It returns
// the result as the integers to send in the update.
func (w *Trainer) finishReview(ctx context.Context, s *ParsedJob, r *reviewer) ([]int64, error) {
	ages, err := w.rows.Ages()
	if err != nil {
		return nil, err
	}
	r.own.Rows, r.own.WindowRows, r.own.NewRows = ages.Bands, ages.Window, ages.New
	if r.own.Columns, err = w.countColumns(s, r.unit); err != nil {
		return nil, err
	}
	if err := w.watchColumns(ctx, s, r.unit); err != nil {
		return nil, err
	}
	return r.own.Scalars(s.Masks().On), nil
}
