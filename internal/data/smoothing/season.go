package smoothing

import (
	"math"
	"slices"
)

const (
	seasonDecay = .95 // the weight of a season, relative to the next
	// caution is how much more the deviations from the usual factors must agree between seasons than
	// noise would, before they count.
	caution = 1.3
)

// position holds weighted sums over the values at one position of the season, such as Mondays.
type position struct {
	values, levels      float64
	deviations, squares float64 // from the level times the usual factor
	squaredLevels       float64
}

// fitIndex estimates the factors as ratios to a moving average of one season. It then shrinks them
// to the usual ones, by how little the seasons agree. One large order therefore makes no pattern.
func (m *Model) fitIndex(y []float64, season int, usual []float64) {
	m.Index = append(m.Index[:0], usual...)
	for len(m.Index) < season {
		m.Index = append(m.Index, 1)
	}
	if len(y) < 2*season || slices.ContainsFunc(y, func(x float64) bool { return x < 0 }) {
		return
	}
	m.sumPositions(y, season)
	var signal, noise, levels, squaredLevels float64
	for _, p := range m.positions {
		signal, noise = signal+p.deviations*p.deviations, noise+p.squares
		levels, squaredLevels = levels+p.levels*p.levels, squaredLevels+p.squaredLevels
	}
	if signal <= caution*noise || levels <= caution*squaredLevels {
		return
	}
	// The divisor is the value that identical seasons would give.
	trust := min((1-caution*noise/signal)/(1-caution*squaredLevels/levels), 1)
	for i, p := range m.positions {
		if p.levels > 0 {
			m.Index[i] += trust * (p.values/p.levels - m.Index[i])
		}
	}
}

func (m *Model) sumPositions(y []float64, season int) {
	m.positions = slices.Grow(m.positions[:0], season)[:season]
	clear(m.positions)
	var sum, factors float64 // of the known values in y[end-season:end]
	include := func(i int, sign float64) {
		if i >= 0 && !math.IsNaN(y[i]) {
			sum, factors = sum+sign*y[i], factors+sign*m.Index[i%season]
		}
	}
	const rounding = 1e-9
	end, weight, growth := 0, 1.0, math.Pow(seasonDecay, -1/float64(season))
	for i, value := range y {
		for ; end < min(max(i+season/2+1, season), len(y)); end++ {
			include(end, 1)
			include(end-season, -1)
		}
		weight *= growth
		if math.IsNaN(value) || factors < rounding || sum < rounding {
			continue
		}
		p, level := &m.positions[i%season], weight*sum/factors
		deviation := weight*value - level*m.Index[i%season]
		*p = position{p.values + weight*value, p.levels + level, p.deviations + deviation,
			p.squares + deviation*deviation, p.squaredLevels + level*level}
	}
}
