package weight

import (
	"math"
	"slices"
	"sort"
)

// DominantShare is a warning threshold. If one node can have more than this fraction of the total
// weight in a masked sum, the sum closely resembles that node's update. The status output then
// warns that secure aggregation hides little.
const DominantShare = 0.75

// UnknownPPM is recorded if a node's share of a masked sum is unknown. This happens if the node has
// published no bound on its number of rows. The value is the worst case, 100%, in parts per
// million.
const UnknownPPM = 1_000_000

// Sum holds the aggregation weights of one node and of the other members of its secure aggregation
// group. It is used to estimate that node's share of the masked sum in advance, without knowing
// which members will drop out.
type Sum struct {
	Own   uint64   // the node's weight
	Peers []uint64 // weights of the other nodes that may be in the sum
	// Honest is the minimum number of other honest nodes in the sum. It equals the group's
	// unmasking threshold, minus 1 for the node itself, minus the assumed number of colluders.
	Honest int
}

// MaxShare returns the largest fraction of the sum's weight that can belong to the node. It assumes
// the worst case: the peers with the highest weights drop out, and colluders subtract their own
// updates from the sum.
func (s Sum) MaxShare() float64 { return s.capped(math.MaxUint64) }

func (s Sum) capped(limit uint64) float64 {
	own := max(min(s.Own, limit), 1)
	all := own
	for _, w := range slices.Sorted(slices.Values(s.Peers))[:min(max(s.Honest, 0), len(s.Peers))] {
		all += min(w, limit)
	}
	return float64(own) / float64(all)
}

// CapFor returns the largest weight_cap that keeps the node's share of the sum at or below the
// given bound. It returns 0 if the share exceeds the bound even with equal weights.
func (s Sum) CapFor(bound float64) int {
	return sort.Search(int(s.Own), func(i int) bool { return s.capped(uint64(i+1)) > bound })
}

// Percent converts a share to an integer percentage. It rounds up, so that the result is still an
// upper bound.
func Percent(share float64) int { return int(math.Ceil(100*share - 1e-4)) }
