package review

import (
	"math"

	"choir.example/internal/eval"
)

const (
	// minSegmentRows is the number of validation rows that are needed both before and after a
	// sudden change in the loss for the change to be detected.
	minSegmentRows = 25
	// A sudden change in the mean loss is detected only if it is both significant and large.
	// minStepZScore is its minimum size in standard errors. minRelativeStep is its minimum size as
	// a fraction of the mean loss. Significance alone is not enough: with very many rows, even a
	// change too small to justify retraining is significant.
	minStepZScore, minRelativeStep = 3.5, .08
	// A very large rise in the loss also inflates the variance, so its z-score rarely reaches
	// minStepZScore. Lower limits therefore apply if the mean loss is multiplied by grossFactor or
	// more. Such a rise needs only grossSegmentRows rows after it, and a z-score of grossZScore.
	// False alarms remain unlikely: by chance, such a rise comes only from a single outlier, which
	// gives a z-score of about 1.
	grossFactor, grossSegmentRows, grossZScore = 8, 10, 2.2
)

// lossChangePoint finds the most recent sudden change in a model's loss. The argument holds the
// loss for each age band (a group of rows of similar age), newest first. The result is the index of
// the oldest band that is newer than the change. If there is no change, it is the index of the
// oldest band of all. `inflation` multiplies the variances of the mean losses.
//
// The method is binary segmentation: split the rows at the clearest change, and then search the
// newer part again (Scott and Knott, "A cluster analysis method for grouping means in the analysis
// of variance", 1974).
//
// A drop in loss is also treated as a change. For example, if product returns become rarer, an old
// model's loss falls even though it overestimates their probability.
func lossChangePoint(ages []eval.Moments, inflation float64) (band int) {
	band = Bands - 1
	for {
		at, ok := bestSplit(ages, inflation)
		if !ok {
			return band
		}
		band, ages = at, ages[:at+1]
	}
}

// bestSplit finds the row age at which the mean loss changes most clearly. `ages` holds the loss of
// each age band, newest first. The result is the index of the oldest band that is newer than the
// change. ok is false if there is no significant change.
func bestSplit(ages []eval.Moments, inflation float64) (band int, ok bool) {
	var all, newer eval.Moments
	for _, m := range ages {
		all = all.Plus(m)
	}
	maxExplained := 0.0
	for i, m := range ages {
		newer = newer.Plus(m)
		older := all.Minus(newer)
		if !isSignificantStep(newer, older, all, inflation) {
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
// significantly. `all` holds the moments of both sets of rows together.
func isSignificantStep(newer, older, all eval.Moments, inflation float64) bool {
	rows, zScore := int64(minSegmentRows), minStepZScore
	if newer.Mean() >= grossFactor*older.Mean() {
		rows, zScore = grossSegmentRows, grossZScore
	}
	if newer.Count < rows || older.Count < minSegmentRows {
		return false
	}
	// `variance` estimates the variance of a sample's mean loss. Losses are skewed, so a small
	// sample often underestimates their mean and variance. The estimate therefore uses the variance
	// of all rows if that is larger than the sample's own.
	variance := func(m eval.Moments) float64 {
		return inflation * max(m.Variance(), all.Variance()) / float64(m.Count)
	}
	step := math.Abs(newer.Mean() - older.Mean())
	return step >= minRelativeStep*all.Mean() &&
		step > zScore*math.Sqrt(variance(newer)+variance(older))
}
