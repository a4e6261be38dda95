package updatecodec

import (
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/job/weight"
	"choir.example/privacy/secagg"
)

// ExactRows returns the number of rows that an update's exact weight would tell. It is 0 for a
// tally that does not know it.
func (r Round) ExactRows(u *fedavg.Update) int64 {
	if r.Tally != nil {
		return r.Tally.Examples(u.Vectors[0])
	}
	return u.Weight
}

// SetPublicWeight gives an update a public weight of at least ExactRows, in place of its exact one.
// It changes the update, and returns the round that holds it. capped says that a tally has counted
// at most weight_cap rows; otherwise the cap cannot bound it.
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

// SetCoarseWeight is SetPublicWeight for a node whose rows have never changed, as in an experiment.
func (r Round) SetCoarseWeight(u *fedavg.Update) Round {
	if rows := r.ExactRows(u); rows > 0 {
		return r.SetPublicWeight(u, weight.Coarse(rows), false)
	}
	return r
}

// announcedWeight returns the weight that a node makes public with its keys. A tally's update
// weighs 1. It announces a bound of its examples instead, because they bound its sums: that of
// SetPublicWeight, or else a power of two.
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

// SumOf returns the sum of a group's sharers as the one that announced a weight sees it. A tally
// that announces more than the job's cap may have little more than that, so peers count up to it.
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
