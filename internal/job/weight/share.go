package weight

import (
	"math"
	"slices"
	"sort"
)

// DominantShare is the share above which status warns that masks hide little.
const DominantShare = 0.75

// UnknownPPM is the share, in millionths, of a node whose rows in a sum have no public bound.
const UnknownPPM = 1_000_000

// Sum is a masked sum as one of its nodes sees it, before it knows who drops out.
type Sum struct {
	Own   uint64   // the node's weight
	Peers []uint64 // of the other nodes that may be in the sum
	// the fewest peers that are in it and honest: the threshold, less the node and the colluders
	Honest int
}

// MaxShare returns the largest part of the sum's weight that the node can be. At worst only the
// lightest peers remain, and the colluders subtract their own updates.
func (s Sum) MaxShare() float64 { return s.capped(math.MaxUint64) }

func (s Sum) capped(limit uint64) float64 {
	own := max(min(s.Own, limit), 1)
	all := own
	for _, w := range slices.Sorted(slices.Values(s.Peers))[:min(max(s.Honest, 0), len(s.Peers))] {
		all += min(w, limit)
	}
	return float64(own) / float64(all)
}

// CapFor returns the largest weight_cap that keeps the node's share within a bound. It is 0 if
// even equal weights pass the bound.
func (s Sum) CapFor(bound float64) int {
	return sort.Search(int(s.Own), func(i int) bool { return s.capped(uint64(i+1)) > bound })
}

// Percent rounds a share up to whole percent, so that it stays an upper bound.
func Percent(share float64) int { return int(math.Ceil(100*share - 1e-4)) }
