package eval

import (
	"math"
	"slices"
)

// Rank returns the rank of the target item, ignoring the items that the user has already seen. The
// highest score has rank 1. The target is ranked below any item with an equal score.
func Rank(scores []float32, target int, seen []int32) int {
	rank := 0
	for _, z := range scores {
		if z >= scores[target] { // This also counts the target item itself, so the best rank is 1.
			rank++
		}
	}
	for i, item := range seen {
		if scores[item] >= scores[target] && !slices.Contains(seen[:i], item) {
			rank--
		}
	}
	return rank
}

// HitRate returns HR@k, the share of ranks that are at most k.
func HitRate(ranks []int, k int) float64 {
	return meanGain(ranks, k, func(int) float64 { return 1 })
}

// NDCG returns NDCG@k for one relevant item per example.
func NDCG(ranks []int, k int) float64 {
	return meanGain(ranks, k, func(rank int) float64 { return 1 / math.Log2(1+float64(rank)) })
}

// meanGain applies the gain function to each rank and returns the mean of the results. Ranks
// greater than k contribute 0.
func meanGain(ranks []int, k int, gain func(rank int) float64) float64 {
	sum := 0.0
	for _, rank := range ranks {
		if rank <= k {
			sum += gain(rank)
		}
	}
	return sum / float64(len(ranks))
}
