package rounds

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/job/weight"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// addShares measures how well each group of a masked round hides its members' updates. For each
// group, it records in c the largest fraction of a sum that can come from a single node. A smaller
// fraction hides the update better. The sums considered are those of the whole group and of each
// fixed set in it.
func addShares(c *choirv1.FixGroups, s *state.State, job string, k fixedKeys) {
	j := s.Jobs[job]
	if j == nil {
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

// shareOf finds the group member with the highest weight, and returns the largest fraction of a
// masked sum that can come from that member. `honest` is the number of other honest members that
// the sum is assumed to include.
//
// The fraction is reported as unknown if the highest weight exceeds weightCap. That happens only in
// rounds with an unweighted sum (see family.Tally), where weights do not reflect the nodes' numbers
// of rows.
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
