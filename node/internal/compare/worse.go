// Package compare says how models do on a node's own rows: whether a release does clearly worse
// than the one in use, and how good a model is that was trained on these rows alone.
//
//	now, err := compare.Measure(served, rows)
//	next, err := compare.Measure(released, rows)
//	if next.ClearlyWorse(now) { … }
//	figure, err := compare.Alone(ctx, job, spec, rows, pause)
package compare

import (
	"math"

	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
)

const (
	// groups is the number of parts in which rows are measured, to see how far chance moves a figure.
	groups = 20
	// leastRows is the smallest number of rows that can show that a model is worse.
	leastRows = 100
	// leastLoss is the smallest loss that counts, in millionths, or in millionths of a figure above 1.
	// Many rows can prove a difference that no user notices.
	leastLoss = 5_000
	// leastErrors is how many standard errors a loss must reach. So of a thousand nodes only a few
	// refuse a release that is as good as the one before.
	leastErrors = 3
)

// Measured is how a model does on rows.
type Measured struct {
	task   task.Task
	groups []model.Evaluation // of consecutive rows
}

// Measure measures a model on the validation rows of a reader for its schema.
func Measure(m *model.Model, from *examples.Reader) (Measured, error) {
	return measure(m, m.Predictor(), from)
}

// measure is Measure with a predictor of the model.
func measure(m *model.Model, p task.Predictor, from *examples.Reader) (Measured, error) {
	judge, _ := task.OfModel(m) // a model in use passed this
	r := Measured{judge, make([]model.Evaluation, groups)}
	group, at := 0, 0
	err := from.Validation(func(rows []data.Row, has [][]int32, all int) {
		for len(rows) > 0 {
			for group < groups-1 && at >= (group+1)*all/groups {
				group++
			}
			n := min(len(rows), max((group+1)*all/groups-at, 1))
			r.groups[group].Add(task.EvaluateByBatch(judge, p, m.Network.Outputs(), m.Statistics,
				rows[:n], has[:min(n, len(has))]...))
			rows, has, at = rows[n:], has[min(n, len(has)):], at+n
		}
	})
	return r, err
}

// Figure is the figure that models are compared by.
func (r Measured) Figure() task.Figure { return r.task.Figures()[0] }

// Value is the value of the figure, nil if the rows do not tell.
func (r Measured) Value() *float64 { return value(r.without(-1)) }

func value(millionths int64) *float64 {
	if millionths == task.Unknown {
		return nil
	}
	v := float64(millionths) / 1e6
	return &v
}

// without returns the first figure over all rows but those of a group.
func (r Measured) without(group int) int64 {
	var sum model.Evaluation
	for i, e := range r.groups {
		if i != group {
			sum.Add(e)
		}
	}
	return first(r.task, &sum)
}

func first(judge task.Task, sums *model.Evaluation) int64 {
	if values := task.Values(judge, sums); values != nil {
		return values[0]
	}
	return task.Unknown
}

// ClearlyWorse reports whether a model does worse than another one on the same rows, by more than
// chance explains. It is false if there are too few rows to tell. The standard error of the
// difference is that of the jackknife, which leaves out one group after the other: Efron and Stein,
// "The jackknife estimate of variance", 1981. So it suits every figure.
func (r Measured) ClearlyWorse(than Measured) bool {
	if n := r.examples(); n < leastRows || n != than.examples() {
		return false // rows that lack what an older schema wants are left out
	}
	loss, ok := r.loss(than, -1)
	if !ok || loss < leastLoss*max(1, math.Abs(float64(than.without(-1)))/1e6) {
		return false
	}
	losses, mean := make([]float64, groups), 0.0
	for i := range losses {
		if losses[i], ok = r.loss(than, i); !ok {
			return false
		}
		mean += losses[i] / groups
	}
	variance := 0.0
	for _, l := range losses {
		variance += (l - mean) * (l - mean) * (groups - 1) / groups
	}
	return loss > leastErrors*math.Sqrt(variance)
}

// loss is how much worse the first figure is than another model's, over all rows but those of a
// group.
func (r Measured) loss(than Measured, group int) (loss float64, ok bool) {
	a, b := than.without(group), r.without(group)
	if a == task.Unknown || b == task.Unknown {
		return 0, false
	}
	if r.Figure().Lower {
		a, b = b, a
	}
	return float64(a - b), true
}

func (r Measured) examples() (n int64) {
	for _, e := range r.groups {
		n += e.Examples
	}
	return n
}
