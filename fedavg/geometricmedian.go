package fedavg

import (
	"cmp"
	"math"
)

// geometricMedian finds the point that minimises the sum of distances to the vectors, using the
// smoothed Weiszfeld algorithm (Pillutla et al. 2022, "Robust Aggregation for Federated Learning",
// Algorithm 2, RFA).
//
// The paper stops after three iterations, because each costs a round of secure aggregation. This
// implementation iterates until the weights converge. Iterations are cheap and never read the
// vectors: every intermediate point is a weighted mean of the vectors, so its distances to them can
// be computed from their pairwise distances.
//
// The paper weights each vector by its node's number of examples. Here those weights are ignored,
// because a Byzantine node can claim any number.
type geometricMedian struct {
	F          int     // number of Byzantine nodes to tolerate, fewer than half; 0 if unspecified
	Smoothing  float64 // lower bound on distances (ν), in quantisation steps
	Iterations int     // maximum number of iterations; 0 means 100
}

// Check implements Rule.
func (r geometricMedian) Check(updates int) error {
	return checkMinUpdates("geometric-median", r.F, updates, majority)
}

// Needs implements Rule.
func (geometricMedian) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r geometricMedian) Combine(c *Combination) error {
	r.Smoothing = c.onGrid(r.Smoothing)
	c.addWeighted(r.weights(c.squaredDistances(), len(c.Vectors)))
	return nil
}

// weiszfeldTolerance is the convergence threshold. Iteration stops once every weight changes by
// less than this amount.
const weiszfeldTolerance = 1e-12

// weights returns n weights that sum to 1, such that the weighted mean of the n vectors is their
// geometric median.
func (r geometricMedian) weights(squared []float64, n int) []float64 {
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

// distancesFromMean returns the squared distance from each vector j to the mean weighted by w. It
// computes Σ w_k·D_kj − ½·Σ w_k·w_l·D_kl, where D holds the squared pairwise distances.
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
