package totals

import (
	"math"
	"sync"

	"choir.example/internal/data/smoothing"
)

// fit is the smoothing of one series up to an origin.
type fit struct {
	smoothing.Model
	from  int       // the step of y[0]
	y     []float64 // NaN where the total is unknown, or the shop was closed
	usual []float64
}

var spareFits = sync.Pool{New: func() any { return new(fit) }}

// fit smooths a series from its first sale, which must not follow the origin. Totals are raised to
// `floor`, so that returns do not count as negative demand. Put the result back into spareFits.
func (t *Table) fit(s *Series, origin int, floor float64) *fit {
	f := spareFits.Get().(*fit)
	f.from = t.oldestRead(s, origin)
	f.y = f.y[:0]
	for step := f.from; step <= origin; step++ {
		if t.isOpen(step) {
			f.y = append(f.y, 0)
		} else {
			f.y = append(f.y, math.NaN())
		}
	}
	for _, p := range s.totals[s.totals.until(f.from-1):s.totals.until(origin)] {
		f.y[int(p.step)-f.from] = max(float64(p.value), floor)
	}
	shop, shift := t.shopSeason(origin), f.from%t.season
	f.usual = append(append(f.usual[:0], shop[shift:]...), shop[:shift]...)
	for i, factor := range f.usual {
		for at := i; factor == 0 && at < len(f.y); at += t.season {
			f.y[at] = math.NaN() // the shop no longer opens then
		}
	}
	f.Fit(f.y, t.season, f.usual)
	if math.IsNaN(f.Level) {
		f.Level, f.Error = 0, 0
	}
	return f
}

// oldestRead returns the oldest step that a forecast of a series reads.
func (t *Table) oldestRead(s *Series, origin int) int {
	return max(origin+1-t.Memory(), int(s.totals[0].step))
}

// Memory returns the number of steps that smoothing reads.
func (t *Table) Memory() int { return smoothing.Window(t.season) }

// excess returns by how many typical errors the last known steps exceeded the level.
func (f *fit) excess(steps int) float64 {
	var sum, factors float64
	for i := len(f.y) - 1; i >= 0 && steps > 0; i-- {
		if factor := f.Index[i%len(f.Index)]; !math.IsNaN(f.y[i]) && factor > 0 {
			sum, factors, steps = sum+f.y[i], factors+factor, steps-1
		}
	}
	return (sum/factors - f.Level) / f.Error
}

// seasonalExcess is like excess for the same step of the last four seasons, against its forecast.
func (f *fit) seasonalExcess(step int) float64 {
	var sum, n float64
	for i := step - f.from; i >= 0 && n < 4; i -= len(f.Index) {
		if i < len(f.y) && !math.IsNaN(f.y[i]) {
			sum, n = sum+f.y[i], n+1
		}
	}
	return (sum/n - f.At(step-f.from)) / f.Error
}

// seasonCache holds the results of shopSeason by origin.
type seasonCache struct{ sync.Map }

// shopSeason returns the whole shop's seasonal factors, by step modulo the season, as they were
// known at an origin. They change once a day.
func (t *Table) shopSeason(origin int) []float64 {
	end := origin + 1 - (origin+1)%t.stepsPerDay()
	if cached, ok := t.seasons.Load(end); ok {
		return cached.([]float64)
	}
	from := max(end-t.Memory(), t.first, t.from)
	var y []float64
	// A weekday has no sales once it has been closed, or not exported, three times in a row. Only the
	// first week of a longer closure counts towards that.
	const maxMissed = 3
	missed, lastOpen := make([]int, t.season), from
	for step := from; step < end; step++ {
		y = append(y, math.NaN())
		if t.isKnown(step) {
			y[step-from] = t.shop[step-t.first]
		}
		if t.isOpen(step) {
			missed[step%t.season], lastOpen = 0, step
		} else if step-lastOpen < t.season {
			missed[step%t.season]++
		}
	}
	var m smoothing.Model
	m.Fit(y, t.season, nil)
	index := make([]float64, t.season)
	for i, factor := range m.Index {
		if at := (from + i) % t.season; missed[at] < maxMissed {
			index[at] = factor
		}
	}
	t.seasons.Store(end, index)
	return index
}
