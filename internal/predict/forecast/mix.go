// Package forecast computes what a node serves for a model of totals: a mix of that model and three
// simple forecasts, its prediction interval, and the stock that covers a period.
//
//	mix := forecast.New(m, m.Predictor(), table, table.End()-1)
//	mix.Adjust(rows, outputs)
//	stock := mix.Cover(14, .9).Stock(rows, values)
//
// Weights and margins come from replaying the node's own totals, never from requests. Nothing is
// stored, so imports and erasures take effect with the next table. Like a personal model, a Mix
// stays on its node.
package forecast

import (
	"math"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/model"
	"choir.example/model/task"
)

// Mix serves one release with one table. It is safe for concurrent use.
type Mix struct {
	release
	table   *totals.Table
	origin  int
	weights Weights
	daily   func() dailyMargins
	peers   func() []totals.Smoothed
}

// New replays the totals up to the step `origin`.
func New(m *model.Model, p task.Predictor, t *totals.Table, origin int) *Mix {
	x := &Mix{release: releaseOf(m), table: t, origin: origin}
	x.daily = sync.OnceValue(x.replayDays)
	x.peers = sync.OnceValue(x.smoothPeers)
	x.weights = x.replayWeights(p)
	return x
}

// Fixed returns a mix with the same margins, and the weights of Public.
func (x *Mix) Fixed() *Mix {
	fixed := *x
	fixed.weights = Weights{Model: x.startingShare(), Smoothing: 1 - x.startingShare()}
	return &fixed
}

// Weights returns the share of each forecast.
func (x *Mix) Weights() Weights { return x.weights }

// Adjust turns the model's outputs for rows with features into those of the mix.
func (x *Mix) Adjust(rows []schemas.Row, outputs []float32) {
	simple := simpleForecasts{Mix: x, skipsLastYear: x.weights.LastYear == 0}
	for i, row := range rows {
		out := outputs[i*x.width:][:x.width]
		value := x.model.Statistics.Value(out[0])
		if level, _ := x.recipe.Level(row); !math.IsNaN(level) {
			parts := simple.of(row)
			parts[ofModel] = x.corrected(row, out[0])
			value = x.weights.apply(parts)
		} else if typical, _, ok := x.typical(row); ok {
			value = typical
		}
		out[0] = x.output(value)
		if len(out) == 3 { // the release has quantiles
			low, high := x.Window(row, value)
			out[1], out[2] = x.output(low), x.output(high)
		}
	}
}

// simpleForecasts computes the forecasts that need no model. Consecutive rows of one series and
// origin share the work.
type simpleForecasts struct {
	*Mix
	skipsLastYear bool

	series   *totals.Series
	from     int // the origin
	average  float64
	lastYear totals.LastYear
}

// of returns all parts but the model's. Each is the smoothed forecast if nothing else is known, and
// on a weekday on which the shop no longer opens.
func (f *simpleForecasts) of(row schemas.Row) (p parts) {
	level, scale := f.recipe.Level(row)
	p = parts{level, level, level, level}
	s, step := f.recipe.Locate(f.table, row)
	origin := min(step-f.recipe.Lead(row), f.table.End()-1)
	if s == nil || scale == 0 || !f.table.IsActive(s, origin) {
		return p
	}
	if s != f.series || origin != f.from {
		f.series, f.from = s, origin
		f.average = f.recipe.Average(f.table, s, origin)
		if !f.skipsLastYear {
			f.lastYear = f.recipe.LastYear(f.table, s, origin)
		}
	}
	if !math.IsNaN(f.average) {
		p[ofAverage] = f.average
	}
	if !f.skipsLastYear {
		p[ofLastYear] = level * f.lastYear.Ratio(step)
	}
	return p
}
