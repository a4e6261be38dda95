package rounds

import (
	"cmp"
	"math"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/job/encoding"
	"choir.example/internal/protocol"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// addShares tells the log how much of each group's sum its heaviest member can be.
func addShares(c *choirv1.FixGroups, s *state.State, job string, roster *secagg.Roster) {
	j := s.Jobs[job]
	if j == nil || s.Speaks() < protocol.V4 {
		return
	}
	weightCap := j.MustSpec().WeightCap
	for i, g := range roster.Groups {
		heaviest := slices.MaxFunc(g.Members,
			func(a, b secagg.Member) int { return cmp.Compare(a.Weight, b.Weight) })
		share := encoding.SumOf(g, ^secagg.Set(0), heaviest.Weight, weightCap).Share()
		c.Groups[i].Share = &choirv1.Share{Node: heaviest.Name, Ppm: uint32(math.Ceil(share * 1e6))}
	}
}
