package review

import (
	"math"

	"choir.example/internal/eval"
)

// gainChangePoint checks whether a run reduced the loss significantly more on the newest age bands
// than on older ones. If so, it returns the oldest of those newest bands. It considers only the
// bands from 0 to the last argument, inclusive.
//
// This detects concept drift that lossChangePoint misses. In a small fleet, one day has too few
// rows for a step in the loss to be significant. Each run then fits the new rows a little better,
// so the step shrinks as the rows accumulate. However, a run that improves on new rows and not on
// old ones is itself evidence of drift. The paired difference of two losses on the same row also
// has a much lower variance than either loss.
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

// lossPair holds the loss moments of the served model and of the run's best model.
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

// variance estimates the variance of the mean gain (the reduction in loss) on the pair's rows.
// Nodes report the gain's variance only for the whole validation window, which is passed as the
// argument. That variance can be too low for a few age bands that contain one large gain. The
// estimate therefore has a lower bound: the standard deviation of a difference is at least the
// difference of the standard deviations.
func (p lossPair) variance(evaluated eval.Moments) float64 {
	minStdDev := math.Sqrt(p.served.Variance()) - math.Sqrt(p.winner.Variance())
	return max(evaluated.Variance(), minStdDev*minStdDev) / float64(p.served.Count)
}
