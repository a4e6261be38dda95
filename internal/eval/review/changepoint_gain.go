package review

import (
	"math"

	"choir.example/internal/eval"
)

// gainChangePoint returns the oldest of the newest bands on which a run has gained clearly more
// than on older ones, if there are such bands. It looks no further than the band last.
//
// A small fleet's day has too few rows to prove a step in the loss. Each run then fits the new rows
// a little better, so the step shrinks while their number grows. But that is evidence itself: the
// run gains on the new rows, and not on the old. And the difference of two losses on the same row
// varies far less than either.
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

// lossPair has the losses of two models.
type lossPair struct{ served, winner eval.Moments }

func (p lossPair) plus(o lossPair) lossPair {
	return lossPair{p.served.Plus(o.served), p.winner.Plus(o.winner)}
}

// comparable reports whether both models were judged on the same rows, and on enough.
func (p lossPair) comparable() bool {
	return p.served.Count == p.winner.Count && p.served.Count >= minSegmentRows
}

func (p lossPair) gain() float64 { return p.served.Mean() - p.winner.Mean() }

// variance returns that of the mean gain. Nodes sum squared gains only over the judging window,
// which dilutes a single large one. But the deviation of a difference is at least the difference of
// the deviations.
func (p lossPair) variance(evaluated eval.Moments) float64 {
	minStdDev := math.Sqrt(p.served.Variance()) - math.Sqrt(p.winner.Variance())
	return max(evaluated.Variance(), minStdDev*minStdDev) / float64(p.served.Count)
}
