package fedavg

import (
	"cmp"
	"slices"
)

// CentredClipping starts from the last result and moves by the mean of the differences to the
// vectors, each cut to the radius (Karimireddy et al. 2021, "Learning from History for Byzantine
// Robust Optimization", Algorithm 2). The paper expects a fixed radius. Here 0 stands for the
// median length of the differences, which follows the training and which fewer than half of the
// nodes cannot choose. Weights are ignored.
type CentredClipping struct {
	F          int     // number of liars to withstand, fewer than half; 0 if not given
	Radius     float64 // τ, on the grid; 0 for the median of the lengths
	Iterations int     // L, each starting from the last one's result; 0 for 1
}

// Check implements Rule.
func (r CentredClipping) Check(updates int) error {
	return checkMinUpdates("centred-clipping", r.F, updates, majority)
}

// Needs implements Rule.
func (CentredClipping) Needs() RuleNeeds { return RuleNeeds{Memory: true} }

// Combine implements Rule.
func (r CentredClipping) Combine(c *Combination) error {
	copy(c.Out, c.Last)
	n := float64(len(c.Vectors))
	for range cmp.Or(r.Iterations, 1) {
		lengths := make([]float64, len(c.Vectors))
		for i, v := range c.Vectors {
			lengths[i] = distance(c.Out, v)
		}
		shares, total := clipFactors(lengths, c.onGrid(r.Radius)), 0.
		for i, s := range shares {
			shares[i] = s / n
			total += shares[i]
		}
		for i, v := range c.Out { // v + Σ share·(x − v)
			c.Out[i] = float64(v * (1 - total))
		}
		addWeighted(c.Vectors, shares, c.Out)
	}
	return nil
}

// clipFactors returns, for vectors of these lengths, the factors that shorten each to the bound. A
// bound of 0 stands for the median length.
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
