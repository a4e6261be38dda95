package review

import (
	"math"

	"choir.example/internal/eval"
)

const (
	// minSegmentRows is the fewest validation rows on each side of a change.
	minSegmentRows = 25
	// A change is a step in the mean loss of at least so many standard errors, and of at least this
	// share: very many rows prove steps that no training would gain from.
	minStepZScore, minRelativeStep = 3.5, .08
	// A gross rise needs fewer of both: it has a large variance itself, and chance gives it only by
	// single rows, which make one standard error.
	grossFactor, grossSegmentRows, grossZScore = 8, 10, 2.2
)

// lossChangePoint returns the oldest band since the last step in a model's loss, and the last band
// if there is none. It splits the rows where the step is clearest, and searches the newer part
// again: binary segmentation, as in Scott and Knott, "A cluster analysis method for grouping means
// in the analysis of variance", 1974. A fall counts too: when returns get rare, an old model's loss
// falls, although it overrates them.
func lossChangePoint(ages []eval.Moments) (band int) {
	band = Bands - 1
	for {
		at, ok := bestSplit(ages)
		if !ok {
			return band
		}
		band, ages = at, ages[:at+1]
	}
}

// bestSplit returns the last band before the clearest step, if there is one.
func bestSplit(ages []eval.Moments) (band int, ok bool) {
	var all, newer eval.Moments
	for _, m := range ages {
		all = all.Plus(m)
	}
	maxExplained := 0.0
	for i, m := range ages {
		newer = newer.Plus(m)
		older := all.Minus(newer)
		if !isSignificantStep(newer, older, all) {
			continue
		}
		step := newer.Mean() - older.Mean()
		// the part of the variance that this split explains
		explained := step * step / (1/float64(newer.Count) + 1/float64(older.Count))
		if explained > maxExplained {
			maxExplained, band, ok = explained, i, true
		}
	}
	return band, ok
}

// isSignificantStep reports whether the mean losses of two parts of all rows differ by more than
// chance.
func isSignificantStep(newer, older, all eval.Moments) bool {
	rows, zScore := int64(minSegmentRows), minStepZScore
	if newer.Mean() >= grossFactor*older.Mean() {
		rows, zScore = grossSegmentRows, grossZScore
	}
	if newer.Count < rows || older.Count < minSegmentRows {
		return false
	}
	// Losses are skewed, so a few rows often have both a low mean and a low variance.
	variance := func(m eval.Moments) float64 {
		return max(m.Variance(), all.Variance()) / float64(m.Count)
	}
	step := math.Abs(newer.Mean() - older.Mean())
	return step >= minRelativeStep*all.Mean() &&
		step > zScore*math.Sqrt(variance(newer)+variance(older))
}
