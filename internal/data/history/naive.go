package history

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/smoothing"
)

// AverageWindows lists the lengths of the moving averages in Naive, in rows.
var AverageWindows = [...]int{1, 3, 7, 14, 28, 56}

// Naive holds the forecasts for one row that need no model. Like the features, they read only the
// labels that are known one horizon before the row. All are NaN if there are no such labels.
type Naive struct {
	Means [len(AverageWindows)]float64
	// Seasonal is the label at the same step of the last known season. If there is none, HasSeason is
	// false and Seasonal is the mean of seven rows.
	Seasonal  float64
	HasSeason bool
	Smoothed  float64 // by seasonal exponential smoothing
}

// List returns the seasonal forecast, the means and the smoothed forecast.
func (n Naive) List() []float64 {
	return slices.Concat([]float64{n.Seasonal}, n.Means[:], []float64{n.Smoothed})
}

// NaiveFrom is the inverse of List. Forecasts that the list lacks are NaN.
func NaiveFrom(list []float64) (n Naive) {
	all := slices.Repeat([]float64{math.NaN()}, 2+len(n.Means))
	copy(all, list)
	n.Seasonal, n.Smoothed = all[0], all[len(all)-1]
	copy(n.Means[:], all[1:])
	return n
}

// SeriesEntity returns the entity that identifies a series: the first with the most columns, or
// the one by which totals are summed.
func SeriesEntity(s *schemas.Schema) string {
	if s.History.Totals {
		return s.History.By[0]
	}
	return slices.MaxFunc(s.History.By, func(a, b string) int {
		return len(schemas.EntityColumns(s, a)) - len(schemas.EntityColumns(s, b))
	})
}

// Naive returns the forecasts for a row of a series.
func (r *Recipe) Naive(x *Index, row schemas.Row) Naive {
	at, dated := r.seconds(row)
	k := slices.Index(x.job.History.By, SeriesEntity(x.job))
	id, named := r.id(row, k)
	if !dated || !named {
		return r.naive(past{}, 0)
	}
	return r.naive(x.entities[k].of(id), at)
}

// NaiveOf is like Recipe.Naive for all rows of a series that no schema names. It takes their Unix
// times, which may be NaN, and their labels.
func NaiveOf(times, labels []float64, horizon, step, delay time.Duration) []Naive {
	t, one, start := seriesTiming(horizon, step, delay), newEntities(), math.Inf(1)
	for _, at := range times {
		if at < start {
			start = at
		}
	}
	for i, at := range times {
		if !math.IsNaN(at) {
			one.Add(0, event{time: uint32(at - start), label: finite(labels[i])})
		}
	}
	all := make([]Naive, len(times))
	for i, at := range times {
		if math.IsNaN(at) {
			at = start
		}
		all[i] = t.naive(one.of(0), int64(at-start))
	}
	return all
}

func (t timing) naive(p past, at int64) (n Naive) {
	known := at - t.labelAge
	rows := p.rows(known)
	labels := p.first(rows).labels
	mean := func(window int) float64 { return labels.minus(p.first(max(rows-window, 0)).labels).mean() }
	for i, window := range AverageWindows {
		n.Means[i] = mean(window)
	}
	then := at - (t.labelAge+t.season-1)/t.season*t.season
	step := p.until(min(then+t.step/2, known)).labels.minus(p.until(then - (t.step+1)/2).labels)
	n.Seasonal, n.HasSeason = step.mean(), step.n > 0
	if !n.HasSeason {
		n.Seasonal = mean(7)
	}
	n.Smoothed = t.smoothed(p.events[:rows], at)
	return n
}

// smoothed returns the exponential smoothing of sorted events for a later time.
func (t timing) smoothed(events []event, at int64) float64 {
	if len(events) == 0 {
		return math.NaN()
	}
	const maxSeason = 7 * 24 // steps; it bounds the work for each row
	season, step := int(max(t.season/t.step, 1)), float64(t.step)
	if season > maxSeason {
		season = 1
	}
	if t.step%(30*day) == 0 {
		step *= 365.25 / 360 // calendar months
	}
	age := func(e event) int { return int(math.Round(float64(at-int64(e.time)) / step)) }
	lead := age(events[len(events)-1])
	y := slices.Repeat([]float64{math.NaN()}, min(age(events[0])-lead+1, smoothing.Window(season)))
	target := len(y) - 1 + lead
	for i := len(events) - 1; i >= 0 && age(events[i]) <= target; i-- {
		y[target-age(events[i])] = float64(events[i].label)
	}
	var m smoothing.Model
	m.Fit(y, season, nil)
	return m.At(target)
}
