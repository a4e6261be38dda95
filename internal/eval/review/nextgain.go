package review

import (
	"math"

	"choir.example/internal/eval"
)

// gainedSince returns the oldest of the newest bands on which a run has gained clearly more than on
// older ones, if there are such bands. It looks no further than the band last.
//
// A small fleet's day has too few rows to prove a step in the loss. Each run then fits the new rows
// a little better, so the step shrinks while their number grows. But that is evidence itself: the
// run gains on the new rows, and not on the old. And the difference of two losses on the same row
// varies far less than either.
func gainedSince(served, winner Model, last int) (band int, ok bool) {
	bands := min(last+1, len(served.Ages), len(winner.Ages))
	var all, newer pair
	for i := range bands {
		all = all.plus(pair{served.Ages[i], winner.Ages[i]})
	}
	if winner.Gain.Count < leastSide {
		return 0, false
	}
	clearest := leastErrors
	for i := range bands {
		newer = newer.plus(pair{served.Ages[i], winner.Ages[i]})
		older := pair{all.served.Minus(newer.served), all.winner.Minus(newer.winner)}
		step := newer.gain() - older.gain()
		if !newer.counts() || !older.counts() || min(step, newer.gain()) < leastStep*all.served.Mean() {
			continue
		}
		errors := step / math.Sqrt(newer.variance(winner.Gain)+older.variance(winner.Gain))
		if errors > clearest {
			clearest, band, ok = errors, i, true
		}
	}
	return band, ok
}

// pair has the losses of two models.
type pair struct{ served, winner eval.Moments }

func (p pair) plus(o pair) pair { return pair{p.served.Plus(o.served), p.winner.Plus(o.winner)} }

// counts reports whether both models were judged on the same rows, and on enough.
func (p pair) counts() bool {
	return p.served.Count == p.winner.Count && p.served.Count >= leastSide
}

func (p pair) gain() float64 { return p.served.Mean() - p.winner.Mean() }

// variance returns that of the mean gain. Nodes sum squared gains only over the judging window,
// which dilutes a single large one. But the deviation of a difference is at least the difference of
// the deviations.
func (p pair) variance(judged eval.Moments) float64 {
	least := math.Sqrt(p.served.Variance()) - math.Sqrt(p.winner.Variance())
	return max(judged.Variance(), least*least) / float64(p.served.Count)
}
