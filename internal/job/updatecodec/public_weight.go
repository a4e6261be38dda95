package updatecodec

import (
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/job/weight"
	"choir.example/privacy/secagg"
)

// ExactRows returns the number of rows that an update's exact weight would reveal. In a round that
// uses a family.Tally, the number is read from the vector, and is 0 if the vector does not contain
// it.
func (r Round) ExactRows(u *fedavg.Update) int64 {
	if r.Tally != nil {
		return r.Tally.Examples(u.Vectors[0])
	}
	return u.Weight
}

// SetPublicWeight replaces an update's exact weight with a public weight, which must be at least
// ExactRows. It modifies u and returns the Round to use for encoding it.
//
// The capped argument matters only in a round that uses a family.Tally. Pass true if the node
// counted at most weight_cap rows; otherwise weight_cap is not a valid bound on its counts.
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

// announcedWeight returns the weight that a node publishes with its keys. In a round that uses a
// family.Tally, every update has weight 1. The node then announces an upper bound on its number of
// examples instead, from which the range of its values follows. The bound comes from
// SetPublicWeight if that was called, and is otherwise a power of two.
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

// SumOf returns the weights in a group's sum from one node's point of view. The own argument is the
// weight that this node announced.
//
// The weights of its peers are limited to weightCap. In a round that uses a family.Tally, a peer
// may announce far more than the cap although it has barely more examples than the cap.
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
