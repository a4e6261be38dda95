package attack

import "math"

// minMax is an attack that shifts the mean of the honest updates by a negative multiple of their
// standard deviation in each coordinate (Shejwalkar and Houmansadr 2021, "Manipulating the
// Byzantine", §IV-C, with the "inverse standard deviation" perturbation). The shift is as large as
// possible under one constraint: the forged update must be no further from any honest update than
// the two most distant honest updates are from each other.
//
// The adversary knows all honest updates, but not the aggregation rule. The paper finds the shift
// by bisection. MinMax instead solves one quadratic equation per honest update and uses the
// smallest solution.
type minMax struct{ Honest }

// Forge implements Attack.
func (minMax) Forge(r *Round) {
	n := len(r.Honest)
	if n == 0 {
		return
	}
	mean := meanOf(r.Honest)
	against := make([]float64, len(mean))
	for k, m := range mean {
		var squares float64
		for _, v := range r.Honest {
			d := float64(v[k]) - m
			squares += d * d
		}
		against[k] = -math.Sqrt(squares / float64(n))
	}
	far := math.Inf(1)
	widest := maxSquaredDistance(r.Honest)
	// The forged update is the mean plus γ times the vector `against`. Its squared distance from
	// any honest update v must not exceed `widest`. Solve for the γ that reaches this limit for
	// each v, and keep the smallest solution.
	for _, v := range r.Honest {
		var aa, ad, dd float64
		for k, m := range mean {
			d := m - float64(v[k])
			aa, ad, dd = aa+against[k]*against[k], ad+against[k]*d, dd+d*d
		}
		if aa > 0 {
			far = min(far, (math.Sqrt(max(ad*ad-aa*(dd-widest), 0))-ad)/aa)
		}
	}
	if !math.IsInf(far, 1) {
		for k := range mean {
			mean[k] += far * against[k]
		}
	}
	r.sendAll(mean)
}

// maxSquaredDistance returns the largest squared distance between two of the vectors.
func maxSquaredDistance(vectors [][]int32) (top float64) {
	for i, a := range vectors {
		for _, b := range vectors[:i] {
			var s float64
			for k, q := range a {
				d := float64(q) - float64(b[k])
				s += d * d
			}
			top = max(top, s)
		}
	}
	return top
}
