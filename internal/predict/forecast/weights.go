package forecast

import (
	"fmt"
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/model/task"
)

// Weights holds the share of each forecast in a mix. They add up to 1.
type Weights struct {
	Model     float64 `json:"model"`
	Smoothing float64 `json:"smoothing"`
	Average   float64 `json:"average"`
	LastYear  float64 `json:"last_year"`
}

// String lists the shares in percent.
func (w Weights) String() string {
	return fmt.Sprintf("model %.0f %%, smoothing %.0f %%, mean of 7 steps %.0f %%, last year %.0f %%",
		100*w.Model, 100*w.Smoothing, 100*w.Average, 100*w.LastYear)
}

// parts holds a number for each forecast of a mix.
type parts [4]float64

const (
	ofModel = iota
	ofSmoothing
	ofAverage
	ofLastYear
)

func (w Weights) apply(p parts) float64 {
	return w.Model*p[ofModel] + w.Smoothing*p[ofSmoothing] + w.Average*p[ofAverage] +
		w.LastYear*p[ofLastYear]
}

const (
	// maxCases bounds each sample of a replay.
	maxCases = 4000
	// recentDays is short enough to notice that a trend has ended.
	recentDays = 28
)

// replayWeights works in two steps. The errors of the last year divide the simple forecasts' part
// of the starting weights. The errors on the cases that most resemble the coming steps then move
// all weights.
func (x *Mix) replayWeights(p task.Predictor) Weights {
	t := x.table
	isForecast := func(c totals.Case) bool { return x.recipe.IsForecast(t, c) }
	year := x.replay(nil, t.Draw(maxCases, x.origin+1-t.Year(), x.origin, isForecast))
	start := year.best(parts{ofSmoothing: 1}, ofSmoothing, ofLastYear)
	for i := range start {
		start[i] *= 1 - x.startingShare()
	}
	start[ofModel] = x.startingShare()
	// All series share last year's pattern, so a few recent days say little about it.
	recurring := x.recurringCases()
	last := ofAverage
	if recurring != nil {
		last = ofLastYear
	}
	similar := x.replay(p, append(x.recentCases(), recurring...))
	w := similar.best(start, ofModel, last)
	// The model has trained on the days around these cases, and knows their passing trends. They
	// can therefore show that it is worse than assumed, but not that it is better.
	if w[ofModel] > start[ofModel] {
		w = similar.best(start, ofSmoothing, last)
	}
	if !t.HasLastYear(x.origin - totals.Horizon(x.model.Schema.History)) { // it was smoothing throughout
		w[ofSmoothing] += w[ofLastYear]
		w[ofLastYear] = 0
	}
	return Weights{w[ofModel], w[ofSmoothing], w[ofAverage], w[ofLastYear]}
}

// recentCases returns recent cases on which the model has not trained.
func (x *Mix) recentCases() []totals.Case {
	t := x.table
	recent := t.Steps(recentDays)
	if len(x.model.Schema.History.Plans) > 0 { // an offer may be rare
		recent = t.Memory()
	}
	return t.Draw(maxCases, x.origin+1-recent, x.origin, func(c totals.Case) bool {
		return x.recipe.IsForecast(t, c) && t.IsValidation(c)
	})
}

// recurringCases returns the cases of the coming steps one year ago, if they clearly repeated the
// year before. All series share the shop's pattern, so a weaker resemblance may be a holiday that
// moves.
func (x *Mix) recurringCases() []totals.Case {
	t := x.table
	then := x.origin - t.Year()
	if !t.HasLastYear(then) {
		return nil
	}
	last := min(then+totals.Horizon(x.model.Schema.History), x.origin)
	cases := t.Draw(maxCases, then+1, last, func(c totals.Case) bool { return x.recipe.IsForecast(t, c) })
	errors := x.replay(nil, cases).products
	if 2*errors[ofLastYear][ofLastYear] > errors[ofSmoothing][ofSmoothing] {
		return nil
	}
	return cases
}

// replay forecasts past cases again. Without a predictor, the model's part is smoothing.
func (x *Mix) replay(p task.Predictor, cases []totals.Case) (e errorSums) {
	simple := simpleForecasts{Mix: x}
	steps := map[int]bool{}
	features, outputs := make([]float32, x.model.Network.Inputs()), make([]float32, x.width)
	for _, c := range cases {
		row := x.recipe.Example(x.table, c)
		_, scale := x.recipe.Level(row)
		if !(scale > 0) {
			continue
		}
		said := simple.of(row)
		if p != nil {
			x.model.Statistics.RowFeatures([]schemas.Row{row}, features)
			p.Predict(features, outputs)
			said[ofModel] = x.corrected(row, outputs[0])
		}
		e.add(said, row[x.model.Schema.LabelPlace()], scale)
		steps[c.Step] = true
	}
	// The series of one step miss together, so they count only as the root of their number.
	e.evidence = math.Sqrt(float64(len(steps) * len(cases)))
	return e
}

// errorSums holds the sums of the products of two forecasts' errors.
type errorSums struct {
	products [len(parts{})]parts
	evidence float64 // the number of independent cases that they are worth
}

// add counts errors in units of their series' typical error. Otherwise a best seller would choose
// the weights of all other items.
func (e *errorSums) add(said parts, sold, scale float64) {
	for i, a := range said {
		for j, b := range said {
			e.products[i][j] += (a - sold) * (b - sold) / (scale * scale)
		}
	}
}

// best returns the convex weights with the least squared error, under a normal prior around
// `start`. Only the weights from `first` to `last` change.
func (e errorSums) best(start parts, first, last int) parts {
	// This gives the transfer between two weights a standard deviation of about a third.
	const priorPrecision = 4
	noise := math.Inf(1)
	for i := first; i <= last; i++ {
		noise = min(noise, e.products[i][i])
	}
	largest := max(e.products[ofModel][ofModel], e.products[ofSmoothing][ofSmoothing])
	if !(largest > 0) {
		return start
	}
	precision := e.evidence / max(noise, 1e-6*largest)
	w := start
	slope := func(i int) (sum float64) {
		for j, product := range e.products[i] {
			sum += product * w[j]
		}
		return precision*sum + priorPrecision*(w[i]-start[i])
	}
	// Each pass moves weight between each pair of forecasts, as far as that pays.
	for range 200 {
		for i := first; i <= last; i++ {
			for j := first; j < i; j++ {
				distance := e.products[i][i] + e.products[j][j] - 2*e.products[i][j]
				move := (slope(j) - slope(i)) / (precision*distance + 2*priorPrecision)
				move = min(max(move, -w[i]), w[j])
				w[i] += move
				w[j] -= move
			}
		}
	}
	return w
}
