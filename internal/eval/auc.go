package eval

import (
	"cmp"
	"math"
	"slices"
)

// AUC returns the area under the ROC curve, or NaN if a class is absent. Tied pairs count as half
// correct, and a NaN score is treated as the worst possible score for its label. To compute the AUC
// from score histograms, use Evaluation.AUC.
func AUC[F Float](scores, targets []F) float64 {
	type scored struct {
		score    float64
		positive bool
	}
	order := make([]scored, len(scores))
	for i, z := range scores {
		order[i] = scored{float64(z), targets[i] > 0.5}
		if math.IsNaN(order[i].score) {
			order[i].score = worst(order[i].positive)
		}
	}
	slices.SortFunc(order, func(a, b scored) int { return cmp.Compare(a.score, b.score) })
	var won, below, positives float64
	for i := 0; i < len(order); {
		var p, n float64
		tie := order[i].score
		for ; i < len(order) && order[i].score == tie; i++ {
			if order[i].positive {
				p++
			} else {
				n++
			}
		}
		won += p * (below + n/2)
		below += n
		positives += p
	}
	return won / (positives * below)
}

// AveragePrecision returns the area under the precision-recall curve, without interpolation.
// Examples with equal scores form a single point on the curve.
func AveragePrecision(scores, targets []float32) float64 {
	order := make([]int, len(scores))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(scores[b], scores[a]) })
	var area, positives, found float64
	for i := 0; i < len(order); {
		threshold := scores[order[i]]
		before := found
		for ; i < len(order) && scores[order[i]] == threshold; i++ {
			found += float64(targets[order[i]])
		}
		area += (found - before) * found / float64(i)
	}
	for _, y := range targets {
		positives += float64(y)
	}
	return area / positives
}

// ChanceAUCStdErr returns the standard error of the AUC of random scores (Mann and Whitney 1947).
func ChanceAUCStdErr(positives, negatives float64) float64 {
	return math.Sqrt((positives + negatives + 1) / (12 * positives * negatives))
}
