package metrics

import (
	"fmt"
	"math"
	"slices"

	"choir.example/model/internal/flat"
)

func Rank(scores []float32, target int, seen []int32) (int, error) {
	if err := checkRank(scores, target, seen); err != nil {
		return 0, fmt.Errorf("rank: %w", err)
	}
	rank := 0
	for _, z := range scores {
		if z >= scores[target] { // includes the target itself
			rank++
		}
	}
	for i, item := range seen {
		if scores[item] >= scores[target] && !slices.Contains(seen[:i], item) {
			rank--
		}
	}
	return rank, nil
}

func checkRank(scores []float32, target int, seen []int32) error {
	if len(scores) == 0 {
		return flat.ErrEmpty
	}
	if i := flat.NotFinite(scores); i >= 0 {
		return fmt.Errorf("score of item %d is %v: %w", i, scores[i], flat.ErrNaN)
	}
	if target < 0 || target >= len(scores) {
		return fmt.Errorf("target %d, want 0 to %d", target, len(scores)-1)
	}
	for _, item := range seen {
		switch {
		case item < 0 || int(item) >= len(scores):
			return fmt.Errorf("seen item %d, want 0 to %d", item, len(scores)-1)
		case int(item) == target:
			return fmt.Errorf("the target %d was seen, so it is not in the ranking", target)
		}
	}
	return nil
}

func HitRate(ranks []int, k int) (float64, error) {
	return overRanks("hit rate", ranks, k, func(int) float64 { return 1 })
}

func NDCG(ranks []int, k int) (float64, error) {
	return overRanks("NDCG", ranks, k,
		func(rank int) float64 { return 1 / math.Log2(1+float64(rank)) })
}

// overRanks is the mean of the gains of the ranks up to k.
func overRanks(metric string, ranks []int, k int, gain func(rank int) float64) (float64, error) {
	if len(ranks) == 0 {
		return 0, fmt.Errorf("%s: %w", metric, flat.ErrEmpty)
	}
	if k < 1 {
		return 0, fmt.Errorf("%s: k is %d, want at least 1", metric, k)
	}
	sum := 0.0
	for i, rank := range ranks {
		if rank < 1 {
			return 0, fmt.Errorf("%s: example %d: rank %d, want at least 1", metric, i, rank)
		}
		if rank <= k {
			sum += gain(rank)
		}
	}
	return sum / float64(len(ranks)), nil
}
