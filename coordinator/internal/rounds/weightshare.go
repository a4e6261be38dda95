package rounds

import (
	"cmp"
	"math"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/job/weight"
	"choir.example/internal/protocol"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// addShares records in c how much a single member can dominate each group. This is the largest
// fraction that one member can contribute to the group's sum, or to the sum of a fixed set within
// the group.
func addShares(c *choirv1.FixGroups, s *state.State, job string, k fixedKeys) {
	j := s.Jobs[job]
	if j == nil || !protocol.WeightShares.In(s.Speaks()) {
		return
	}
	weightCap := j.MustSpec().WeightCap
	for i, g := range k.roster.Groups {
		highest := shareOf(g.Members, g.Threshold()-1-g.Colluders, weightCap)
		for n := 0; i < len(k.sets) && n < len(k.sets[i]); n++ {
			var members []secagg.Member
			for m := range k.sets[i][n].All() {
				members = append(members, g.Members[m])
			}
			share := shareOf(members, len(members)-1-j.Declared().Masks.Colluders, weightCap)
			if share.Ppm > highest.Ppm {
				highest = share
			}
		}
		c.Groups[i].Share = highest
	}
}

// shareOf returns the largest fraction of a sum that can come from the member with the highest
// weight, if the sum includes the given number of other honest members. The fraction is unknown if
// that weight exceeds weightCap. Such weights are announced only in rounds with an unweighted sum
// (see family.Tally), and do not reflect a node's number of rows.
func shareOf(members []secagg.Member, honest int, weightCap int64) *choirv1.Share {
	members = slices.SortedStableFunc(slices.Values(members),
		func(a, b secagg.Member) int { return cmp.Compare(b.Weight, a.Weight) })
	sum := weight.Sum{Own: members[0].Weight, Honest: honest}
	for _, m := range members[1:] {
		sum.Peers = append(sum.Peers, m.Weight)
	}
	ppm := min(uint32(math.Ceil(sum.MaxShare()*1e6)), weight.UnknownPPM-1)
	if sum.Own > uint64(weightCap) {
		ppm = weight.UnknownPPM
	}
	return &choirv1.Share{Node: members[0].Name, Ppm: ppm}
}
