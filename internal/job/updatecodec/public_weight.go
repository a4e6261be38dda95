package updatecodec

import (
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/job/weight"
	"choir.example/privacy/secagg"
)

// ExactRows returns the number of rows that an update's exact weight would reveal. It returns 0 for
// a tally whose vector does not contain that number.
func (r Round) ExactRows(u *fedavg.Update) int64 {
	if r.Tally != nil {
		return r.Tally.Examples(u.Vectors[0])
	}
	return u.Weight
}

// SetPublicWeight replaces an update's exact weight with a public weight, which must be at least
// ExactRows. It modifies u and returns the Round to use for encoding it. capped is true if a tally
// has counted at most weight_cap rows; otherwise the cap is not a valid bound for the tally.
func (r Round) SetPublicWeight(u *fedavg.Update, public int64, capped bool) Round {
	if r.Tally != nil {
		r.public = hiddenExamplesWeight
		if capped || public <= r.WeightCap {
			r.public = uint64(min(public, r.WeightCap))
		}
		return r
	}
	public = min(public, r.Shape.WeightCap)
	for i := 0; r.Means && i < len(u.Scalars); i++ {
		u.Scalars[i] = u.Scalars[i] / max(u.Weight, 1) * public
	}
	u.Weight = public
	return r
}

// SetCoarseWeight is like SetPublicWeight but derives the public weight from the current number of
// rows. Use it only for a node whose rows never change, as in an experiment.
func (r Round) SetCoarseWeight(u *fedavg.Update) Round {
	if rows := r.ExactRows(u); rows > 0 {
		return r.SetPublicWeight(u, weight.Coarse(rows), false)
	}
	return r
}

// announcedWeight returns the weight that a node publishes with its keys. A tally's update always
// has weight 1, so the node instead announces an upper bound on its number of examples, which
// bounds its sums. That bound is the one from SetPublicWeight, or else a power of two.
func (r Round) announcedWeight(u *fedavg.Update) uint64 {
	if r.Tally == nil {
		return uint64(u.Weight)
	}
	if r.public > 0 {
		return r.public
	}
	examples := r.ExactRows(u)
	if examples < 1 || examples > min(r.WeightCap, hiddenExamplesWeight) {
		return hiddenExamplesWeight
	}
	return 1 << bits.Len64(uint64(examples-1))
}

// SumOf returns the weights in a group's sum from the point of view of the sharer that announced
// the weight own. Peers' weights are limited to weightCap, because a tally that announces more than
// the cap may have barely more examples than the cap.
func SumOf(g *secagg.Group, sharers secagg.Set, own uint64, weightCap int64) weight.Sum {
	s, found := weight.Sum{Own: own, Honest: g.Threshold() - 1 - g.Colluders}, false
	for _, w := range g.Weights(sharers) {
		if w == own && !found {
			found = true
		} else {
			s.Peers = append(s.Peers, min(w, uint64(weightCap)))
		}
	}
	return s
}
