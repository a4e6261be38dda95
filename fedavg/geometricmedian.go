package fedavg

import (
	"cmp"
	"math"
)

// GeometricMedian takes the point with the least sum of distances to the vectors, by the smoothed
// Weiszfeld algorithm (Pillutla et al. 2022, "Robust Aggregation for Federated Learning", Algorithm
// 2, RFA). The paper stops after three iterations, because each costs a round of secure
// aggregation. Here every intermediate point is a weighted mean of the vectors, so its distances
// follow from those between the vectors. An iteration never reads the vectors, and runs until the
// weights settle. The paper weights vectors by their nodes' examples; here weights are ignored,
// since a liar may claim any number.
type GeometricMedian struct {
	F          int     // number of liars to withstand, fewer than half; 0 if not given
	Smoothing  float64 // ν, the least distance that is assumed, on the grid
	Iterations int     // at most; 0 for 100
}

// Check implements Rule.
func (r GeometricMedian) Check(updates int) error {
	return checkMinUpdates("geometric-median", r.F, updates, majority)
}

// Needs implements Rule.
func (GeometricMedian) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r GeometricMedian) Combine(c *Combination) error {
	r.Smoothing = c.onGrid(r.Smoothing)
	addWeighted(c.Vectors, r.weights(squaredDistances(c.Vectors), len(c.Vectors)), c.Out)
	return nil
}

// weiszfeldTolerance is the largest change of a weight at which the iterations stop.
const weiszfeldTolerance = 1e-12

// weights returns the weights, with sum 1, whose weighted mean is the geometric median of n
// vectors.
func (r GeometricMedian) weights(squared []float64, n int) []float64 {
	w, next := make([]float64, n), make([]float64, n)
	for i := range w {
		w[i] = 1 / float64(n)
	}
	for range cmp.Or(r.Iterations, 100) {
		var total float64
		for i, d := range distancesFromMean(squared, w) {
			next[i] = 1 / max(math.Sqrt(max(d, 0)), r.Smoothing)
			total += next[i]
		}
		change := 0.
		for i := range next {
			next[i] /= total
			change = max(change, math.Abs(next[i]-w[i]))
		}
		w, next = next, w
		if change < weiszfeldTolerance {
			break
		}
	}
	return w
}

// distancesFromMean returns the squared distances between the vectors and their mean with weights
// w: for each j, Σ w_k·D_kj − ½·Σ w_k·w_l·D_kl.
func distancesFromMean(squared, w []float64) []float64 {
	n := len(w)
	out := make([]float64, n)
	var spread float64
	for j := range out {
		for k, d := range squared[j*n : (j+1)*n] {
			out[j] += float64(w[k] * d)
		}
		spread += float64(w[j] * out[j])
	}
	for j := range out {
		out[j] -= spread / 2
	}
	return out
}
