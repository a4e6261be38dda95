// Package smoothing is seasonal exponential smoothing: a level times a seasonal index (Hyndman and
// Athanasopoulos, Forecasting: Principles and Practice, chapter 8). It is a baseline of all series,
// and the forecast that a model of totals corrects.
//
// Sales are short, noisy and often zero, so it differs from the textbook in three ways. It averages
// over a few smoothing rates instead of optimising one, it shrinks the seasonal indices towards those
// of a larger series, and it spreads bulk orders over a long time. It has no trend.
package smoothing

import "math"

// rates lists the weights of the newest value, and priors how plausible each is before any errors.
var (
	rates  = [...]float64{.02, .05, .1, .2, .4, .7}
	priors = [len(rates)]float64{1, 2, 2, 1, .3, .1}
)

const (
	errorDecay = .99 // per step
	// evidence discounts the likelihood of each rate, because errors are neither normal nor independent.
	evidence = .7
)

// Window returns the number of steps that a fit should read, for a season of the given steps.
func Window(season int) int { return max(168, 6*season) }

// Model is the fit of one series. The zero value is ready for Fit, which reuses its memory.
type Model struct {
	Level float64 // NaN if no value is known
	// Error is the typical error of a recent forecast for one step.
	Error float64
	// Index holds the seasonal factors. That of value i is Index[i%len(Index)].
	Index []float64

	positions []position
}

// At returns the forecast for value i, which may lie beyond the fitted values.
func (m *Model) At(i int) float64 { return m.Level * m.Index[i%len(m.Index)] }

// Fit fits the values of consecutive steps, oldest first. Unknown values are NaN. `usual` is nil, or
// holds the factors to assume where the values do not show others, in the order of Index.
func (m *Model) Fit(y []float64, season int, usual []float64) {
	m.fitIndex(y, season, usual)
	// Each level is a weighted sum of values over the same sum of factors, which may be 0.
	var sums, factors, squares [len(rates)]float64
	var errors float64
	var spikes spikeFilter
	for i, value := range y {
		factor := m.Index[i%season]
		if math.IsNaN(value) || factor == 0 {
			continue
		}
		value = spikes.cut(value, factor)
		if factors[0] > 0 {
			errors = errorDecay*errors + 1
			for k := range rates {
				e := value - factor*sums[k]/factors[k]
				squares[k] = errorDecay*squares[k] + e*e
			}
		}
		for k, rate := range rates {
			sums[k], factors[k] = (1-rate)*sums[k]+value, (1-rate)*factors[k]+factor
		}
	}
	best, level, weights := math.Inf(1), 0.0, 0.0
	for _, s := range squares {
		best = min(best, s)
	}
	for k, weight := range priors {
		if squares[k] > best {
			weight *= math.Pow(best/squares[k], evidence*errors/2)
		}
		level, weights = level+weight*sums[k]/factors[k], weights+weight
	}
	m.Level = level/weights + spikes.sum/factors[0]
	// A new series starts with an error as large as its level, which real errors soon replace.
	m.Error = math.Sqrt((best + m.Level*m.Level/(1+errors)) / (1 + errors))
}

// spikeFilter separates bulk orders from ordinary demand. They count at the slowest rate, so the
// level stays unbiased without jumping after each of them.
type spikeFilter struct {
	sum          float64 // of what was cut off
	sizes, sales float64 // the weighted sum and number of the values other than 0
	previous     float64
}

// cut returns a value without the part beyond three times the usual sale. A value that repeats the
// previous one is a new level, and stays whole.
func (f *spikeFilter) cut(value, factor float64) float64 {
	const maxSurprise, decay = 3, .9
	kept := value
	if f.sales > 0 {
		kept = min(value, max(maxSurprise*max(factor, 1)*f.sizes/f.sales, f.previous))
	}
	if value != 0 {
		f.sizes, f.sales = decay*f.sizes+math.Abs(kept), decay*f.sales+1
	}
	f.sum, f.previous = (1-rates[0])*f.sum+value-kept, value
	return kept
}
