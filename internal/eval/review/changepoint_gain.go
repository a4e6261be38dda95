package review

import (
	"math"

	"choir.example/internal/eval"
)

// gainChangePoint detects concept drift by comparing a run's best model (`winner`) with the served
// model. It reports whether the best model's advantage is significantly larger on newer rows than
// on older rows. If so, it also returns the index of the oldest age band among those newer rows.
// Age bands are ordered newest first, and bands after the index `last` are ignored.
//
// This test finds drift that lossChangePoint misses in a small federation. There, it takes several
// days to collect enough rows for a rise in the loss to be significant. By then, retraining has
// lowered the loss again. Comparing two models is more sensitive, because the difference between
// their losses on the same row is much less noisy than either loss.
func gainChangePoint(served, winner Model, last int, inflation float64) (band int, ok bool) {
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
		zScore := step / math.Sqrt(inflation*(newer.variance(winner.Gain)+older.variance(winner.Gain)))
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

// comparable reports whether both models were evaluated on the same number of rows, and on at least
// minSegmentRows rows.
func (p lossPair) comparable() bool {
	return p.served.Count == p.winner.Count && p.served.Count >= minSegmentRows
}

func (p lossPair) gain() float64 { return p.served.Mean() - p.winner.Mean() }

// variance estimates the variance of p.gain(), the difference between the two models' mean losses.
//
// The `evaluated` argument holds statistics of the per-row loss differences. Nodes report these
// statistics only for all validation rows together, whereas p covers only some age bands. They
// therefore underestimate the variance if a row in these bands has a large loss difference. To
// limit this error, the estimate has a lower bound, derived from the inequality sd(a-b) ≥ |sd(a) -
// sd(b)| for standard deviations.
func (p lossPair) variance(evaluated eval.Moments) float64 {
	minStdDev := math.Sqrt(p.served.Variance()) - math.Sqrt(p.winner.Variance())
	return max(evaluated.Variance(), minStdDev*minStdDev) / float64(p.served.Count)
}
