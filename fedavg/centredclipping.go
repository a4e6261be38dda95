package fedavg

import (
	"cmp"
	"slices"
)

// centredClipping is a robust aggregator that uses the previous round's result as a centre. It
// clips each vector's difference from the centre to a maximum norm (the radius), and moves the
// centre by the mean of the clipped differences. Weights are ignored. See Karimireddy et al. 2021,
// "Learning from History for Byzantine Robust Optimization", Algorithm 2.
//
// The paper uses a fixed radius. Here a radius of 0 selects the median norm of the differences. The
// median adapts as training progresses, and a minority of the nodes cannot control it.
type centredClipping struct {
	F          int     // number of Byzantine nodes to tolerate, fewer than half; 0 if unspecified
	Radius     float64 // τ, in quantisation steps; 0 selects the median distance from the centre
	Iterations int     // L, the number of clipping iterations; 0 means 1
}

// Check implements Rule.
func (r centredClipping) Check(updates int) error {
	return checkMinUpdates("centred-clipping", r.F, updates, majority)
}

// Needs implements Rule.
func (centredClipping) Needs() RuleNeeds { return RuleNeeds{Memory: true} }

// Combine implements Rule.
func (r centredClipping) Combine(c *Combination) error {
	copy(c.Out, c.Last)
	n := float64(len(c.Vectors))
	for range cmp.Or(r.Iterations, 1) {
		lengths := make([]float64, len(c.Vectors))
		for i := range lengths {
			lengths[i] = c.distance(i)
		}
		shares, total := clipFactors(lengths, c.onGrid(r.Radius)), 0.
		for i, s := range shares {
			shares[i] = s / n
			total += shares[i]
		}
		// The new centre is v + Σ share·(x − v), where v is the old centre and x ranges over the
		// nodes' vectors. This equals v·(1 − Σ share) + Σ share·x. The loop computes the first
		// term, and addWeighted adds the second.
		for i, v := range c.Out {
			c.Out[i] = float64(v * (1 - total))
		}
		c.addWeighted(shares)
	}
	return nil
}

// clipFactors returns, for each of the given vector lengths, the factor that scales the vector down
// to a length of at most bound. If bound is 0, the median length is used instead.
func clipFactors(lengths []float64, bound float64) []float64 {
	if bound == 0 {
		order := slices.Sorted(slices.Values(lengths))
		bound = (order[(len(order)-1)/2] + order[len(order)/2]) / 2
	}
	shares := make([]float64, len(lengths))
	for i, l := range lengths {
		shares[i] = 1
		if l > bound {
			shares[i] = bound / l
		}
	}
	return shares
}
