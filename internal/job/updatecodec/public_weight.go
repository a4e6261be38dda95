package updatecodec

import (
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/job/weight"
	"choir.example/internal/secagg"
)

// ExactRows returns the exact number of rows from which an update was computed. This is normally
// the update's weight. If nodes send counts such as tree histograms (see family.Tally), the number
// is read from those counts instead, and is 0 if they do not contain it.
func (r Round) ExactRows(u *fedavg.Update) int64 {
	if r.Tally != nil {
		return r.Tally.Examples(u.Vectors[0])
	}
	return u.Weight
}

// SetPublicWeight hides a node's exact number of rows by replacing the update's weight with a
// rounded weight (public). The rounded weight must be at least r.ExactRows(u). SetPublicWeight
// modifies u, and returns the Round to use for encoding u.
//
// Set `capped` if the node counted at most weight_cap rows. This flag matters only in rounds where
// nodes send counts, such as tree histograms (see family.Tally).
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

// SetCoarseWeight calls SetPublicWeight with the update's number of rows, rounded up by
// weight.Coarse. Use it only for a node whose rows never change, as in an experiment. Other nodes
// must use weight.Next, which hides small changes in the number of rows.
func (r Round) SetCoarseWeight(u *fedavg.Update) Round {
	if rows := r.ExactRows(u); rows > 0 {
		return r.SetPublicWeight(u, weight.Coarse(rows), false)
	}
	return r
}

// announcedWeight returns the weight that a node publishes during the key exchange of a masked
// round. This is normally the update's weight.
//
// If nodes send counts such as tree histograms (see family.Tally), every update has weight 1. The
// node then publishes an upper bound on its number of examples instead, because the group needs it
// to choose the bit width of the counts. The bound comes from SetPublicWeight if that was called,
// and is otherwise a power of two.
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

// SumOf collects the weights of a group's members, so that a node can compute its largest possible
// share of the masked sum. `own` is the weight that this node announced.
//
// The other members' weights are capped at weightCap, because a member may announce more weight
// than it has rows. This happens in rounds where nodes send counts (see family.Tally). A node that
// is only slightly above the cap may then announce the maximum weight to hide its row count.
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
