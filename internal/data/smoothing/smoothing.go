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
	ordinary  []float64
}

// At returns the forecast for value i, which may lie beyond the fitted values.
func (m *Model) At(i int) float64 { return m.Level * m.Index[i%len(m.Index)] }

// Fit fits the values of consecutive steps, oldest first. Unknown values are NaN. `usual` is nil, or
// holds the factors to assume where the values do not show others, in the order of Index.
func (m *Model) Fit(y []float64, season int, usual []float64) {
	m.fitIndex(y, season, usual)
	bulk := m.cutSpikes(y)
	if bulk > 0 {
		y = m.ordinary
		m.fitIndex(y, season, usual)
	}
	// Each level is a weighted sum of values over the same sum of factors, which may be 0.
	var sums, factors, squares [len(rates)]float64
	var errors float64
	for i, value := range y {
		factor := m.Index[i%season]
		if math.IsNaN(value) || factor == 0 {
			continue
		}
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
	m.Level = level/weights + bulk
	// A new series starts with an error as large as its level, which real errors soon replace.
	m.Error = math.Sqrt((best + m.Level*m.Level/(1+errors)) / (1 + errors))
}

// cutSpikes sets m.ordinary to the values without their bulk orders, and returns what those add to
// the mean level. The level thus stays unbiased without jumping after each of them. A bulk order is
// the part beyond three times the usual sale, unless it repeats the previous value.
func (m *Model) cutSpikes(y []float64) float64 {
	const maxSurprise, decay = 3, .9
	var cut, factors, previous float64
	var sizes, sales float64 // the weighted sum and number of the values other than 0
	m.ordinary = append(m.ordinary[:0], y...)
	for i, value := range y {
		if math.IsNaN(value) {
			continue
		}
		factor := m.Index[i%len(m.Index)]
		if value > previous && sales > 0 {
			m.ordinary[i] = min(value, max(maxSurprise*max(factor, 1)*sizes/sales, previous))
		}
		if value != 0 {
			sizes, sales = decay*sizes+math.Abs(m.ordinary[i]), decay*sales+1
		}
		cut, factors, previous = cut+(value-m.ordinary[i]), factors+factor, value
	}
	return cut / factors
}
