package review

import (
	"math"

	"choir.example/internal/eval"
)

const (
	// minSegmentRows is the minimum number of validation rows on each side of a change point.
	minSegmentRows = 25
	// A change point is a step in the mean loss of at least minStepZScore standard errors and at
	// least minRelativeStep of the mean. The second limit is needed because, with very many rows,
	// even steps too small to be worth retraining are significant.
	minStepZScore, minRelativeStep = 3.5, .08
	// If the loss rises by a factor of grossFactor or more, fewer rows and a lower z-score are
	// enough. The usual z-score would be hard to reach, because such a rise also inflates the
	// variance. The lower one is still safe: by chance, such a rise comes only from a single
	// outlier, which scores about one standard error.
	grossFactor, grossSegmentRows, grossZScore = 8, 10, 2.2
)

// lossChangePoint finds the most recent step (a sudden change) in a model's loss. It returns the
// oldest age band that is newer than the step, or the oldest band of all if there is no step. It
// uses binary segmentation: it splits the rows at the clearest step and then searches the newer
// part again (Scott and Knott, "A cluster analysis method for grouping means in the analysis of
// variance", 1974).
//
// A drop in loss also counts as a step. For example, if product returns become rarer, an old
// model's loss falls even though it overestimates their probability.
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

// bestSplit finds the clearest step in the loss, and returns the oldest age band that is newer than
// the step. ok is false if there is no significant step.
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
		// Compute the between-group sum of squares for this split.
		explained := step * step / (1/float64(newer.Count) + 1/float64(older.Count))
		if explained > maxExplained {
			maxExplained, band, ok = explained, i, true
		}
	}
	return band, ok
}

// isSignificantStep reports whether the mean losses of the newer and the older rows differ
// significantly. The last argument holds the moments of both sets of rows together.
func isSignificantStep(newer, older, all eval.Moments) bool {
	rows, zScore := int64(minSegmentRows), minStepZScore
	if newer.Mean() >= grossFactor*older.Mean() {
		rows, zScore = grossSegmentRows, grossZScore
	}
	if newer.Count < rows || older.Count < minSegmentRows {
		return false
	}
	// Losses are skewed, so a small sample often underestimates both the mean and the variance. Use
	// at least the variance of all rows.
	variance := func(m eval.Moments) float64 {
		return max(m.Variance(), all.Variance()) / float64(m.Count)
	}
	step := math.Abs(newer.Mean() - older.Mean())
	return step >= minRelativeStep*all.Mean() &&
		step > zScore*math.Sqrt(variance(newer)+variance(older))
}
