package simulate

import (
	"cmp"
	"maps"
	"slices"
)

// popularHitRate returns the HR@10 of a baseline that recommends the most frequent training labels.
// Like a real recommender, the baseline does not recommend items that the customer already has. The
// optional argument `has` lists those items for each test example.
func popularHitRate(train, test []float32, has [][]int32) float64 {
	counts := map[int32]int{}
	for _, y := range train {
		counts[int32(y)]++
	}
	popular := slices.SortedFunc(maps.Keys(counts), func(a, b int32) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
	hits, examples := 0, 0
	for i, y := range test {
		var own []int32
		if i < len(has) {
			own = has[i]
		}
		owned := func(item int32) bool { return slices.Contains(own, item) }
		if owned(int32(y)) {
			continue
		}
		examples++
		offers := slices.DeleteFunc(slices.Clone(popular[:min(len(popular), 10+len(own))]), owned)
		if slices.Contains(offers[:min(len(offers), 10)], int32(y)) {
			hits++
		}
	}
	return float64(hits) / float64(max(examples, 1))
}
