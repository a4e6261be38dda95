package review

import (
	"math"

	"choir.example/internal/eval"
)

const (
	// minSegmentRows is the number of validation rows that are needed both before and after a
	// sudden change in the loss for the change to be detected.
	minSegmentRows = 25
	// A change point is a sudden change in the mean loss between older and newer rows. To be
	// detected, the change must be at least minStepZScore standard errors, and at least the
	// fraction minRelativeStep of the mean loss. The second limit is needed because, with very many
	// rows, even a change that is too small to justify retraining is statistically significant.
	minStepZScore, minRelativeStep = 3.5, .08
	// A very large rise in the loss also inflates the variance, so it would rarely reach the usual
	// z-score. Looser limits therefore apply if the mean loss has risen by a factor of at least
	// grossFactor. Such a rise needs only grossSegmentRows newer rows, and a z-score of
	// grossZScore. False alarms remain unlikely: a chance rise of this size comes from a single
	// outlier, which gives a z-score of only about 1.
	grossFactor, grossSegmentRows, grossZScore = 8, 10, 2.2
)

// lossChangePoint finds the most recent sudden change in a model's loss. The argument holds the
// loss for each age band (a group of rows of similar age), newest first. The result is the index of
// the oldest band that is newer than the change. If there is no change, it is the index of the
// oldest band of all.
//
// The method is binary segmentation: split the rows at the clearest change, and then search the
// newer part again (Scott and Knott, "A cluster analysis method for grouping means in the analysis
// of variance", 1974).
//
// A drop in loss is also treated as a change. For example, if product returns become rarer, an old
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

// bestSplit finds the row age at which the mean loss changes most clearly. The argument holds the
// loss for each group of rows of similar age, newest first. The result is the index of the last
// group on the newer side of the change. ok is false if there is no significant change.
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
		// Among the significant splits into newer and older rows, choose the one that explains the
		// most variance (the between-group sum of squares).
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
	// variance estimates the variance of a sample's mean loss. The distribution of losses is
	// skewed, so a small sample often underestimates the true mean and variance. The per-row
	// variance is therefore taken to be at least that of all rows.
	variance := func(m eval.Moments) float64 {
		return max(m.Variance(), all.Variance()) / float64(m.Count)
	}
	step := math.Abs(newer.Mean() - older.Mean())
	return step >= minRelativeStep*all.Mean() &&
		step > zScore*math.Sqrt(variance(newer)+variance(older))
}
