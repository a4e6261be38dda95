package review

import (
	"math"

	"choir.example/internal/eval"
)

// gainChangePoint checks whether a run's best model (winner) improves on the served model
// significantly more for new rows than for old rows. Rows are grouped by age into bands, newest
// first, and only the bands up to index last are considered. If there is such a difference, the
// result is the index of the oldest band with the larger improvement.
//
// This detects concept drift that lossChangePoint misses. In a small federation, one day has too
// few rows for a change in the loss to be significant. Each run then fits the new rows a little
// better, so the change shrinks as the rows accumulate. However, a run that improves on new rows
// and not on old ones is itself evidence of drift. The paired difference of two losses on the same
// row also has a much lower variance than either loss.
func gainChangePoint(served, winner Model, last int) (band int, ok bool) {
	bands := min(last+1, len(served.Ages), len(winner.Ages))
	var all, newer lossPair
	for i := range bands {
		all = all.plus(lossPair{served.Ages[i], winner.Ages[i]})
	}
	if winner.Gain.Count < minSegmentRows {
		return 0, false
	}
	bestZScore := minStepZScore
	for i := range bands {
		newer = newer.plus(lossPair{served.Ages[i], winner.Ages[i]})
		older := lossPair{all.served.Minus(newer.served), all.winner.Minus(newer.winner)}
		step := newer.gain() - older.gain()
		if !newer.comparable() || !older.comparable() ||
			min(step, newer.gain()) < minRelativeStep*all.served.Mean() {
			continue
		}
		zScore := step / math.Sqrt(newer.variance(winner.Gain)+older.variance(winner.Gain))
		if zScore > bestZScore {
			bestZScore, band, ok = zScore, i, true
		}
	}
	return band, ok
}

// lossPair holds the loss statistics (count, sum and sum of squares) of the served model and of the
// run's best model.
type lossPair struct{ served, winner eval.Moments }

func (p lossPair) plus(o lossPair) lossPair {
	return lossPair{p.served.Plus(o.served), p.winner.Plus(o.winner)}
}

// comparable reports whether both models were evaluated on the same number of rows, and that number
// is large enough.
func (p lossPair) comparable() bool {
	return p.served.Count == p.winner.Count && p.served.Count >= minSegmentRows
}

func (p lossPair) gain() float64 { return p.served.Mean() - p.winner.Mean() }

// variance estimates the variance of p.gain(), the difference between the two models' mean losses.
// The evaluated argument summarises the per-row differences over the whole validation window,
// because nodes do not report them by row age.
//
// The pair covers only some of the rows. If those include one large difference, the variance over
// the whole window is too low for them. The estimate therefore has a lower bound: the standard
// deviation of a difference is at least the difference of the standard deviations.
func (p lossPair) variance(evaluated eval.Moments) float64 {
	minStdDev := math.Sqrt(p.served.Variance()) - math.Sqrt(p.winner.Variance())
	return max(evaluated.Variance(), minStdDev*minStdDev) / float64(p.served.Count)
}
