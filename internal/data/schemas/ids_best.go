package schemas

import "slices"

// MaxListBytes bounds the size of a list of ids, so that it fits in a job's schema. Each id counts
// with listOverhead further bytes.
const (
	MaxListBytes = 3 << 20
	listOverhead = 16
)

// BestThatFit returns the highest-ranked ids that a job's schema can list beside those in `listed`.
// They keep their order, and earlier ids win ties.
func BestThatFit(listed, ids []string, rank func(id string) int) []string {
	ranks := make([]int, len(ids))
	order := make([]int, len(ids))
	for i, id := range ids {
		ranks[i] = rank(id)
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return ranks[b] - ranks[a] })
	size := 0
	for _, id := range listed {
		size += len(id) + listOverhead
	}
	for n, i := range order {
		size += len(ids[i]) + listOverhead
		if size > MaxListBytes || len(listed)+n >= MaxNames {
			order = order[:n]
			break
		}
	}
	slices.Sort(order)
	best := make([]string, len(order))
	for n, i := range order {
		best[n] = ids[i]
	}
	return best
}
