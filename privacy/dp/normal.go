package dp

import "math"

// farTail is the number of standard deviations beyond which logScaledTail is accurate to nearly
// full precision.
const farTail = 8

// normalTail returns the probability that a standard normal variable exceeds z.
func normalTail(z float64) float64 { return math.Erfc(z/math.Sqrt2) / 2 }

// logScaledTail returns log(normalTail(z)) + z²/2 for z >= farTail, by Laplace's continued
// fraction. It does not underflow.
func logScaledTail(z float64) float64 {
	fraction := z
	for k := 16.0; k > 0; k-- {
		fraction = z + k/fraction
	}
	return -math.Log(fraction * math.Sqrt2 * math.SqrtPi)
}

// logAdd returns log(exp(a) + exp(b)). At least one of a and b must be finite.
func logAdd(a, b float64) float64 { return max(a, b) + math.Log1p(math.Exp(-math.Abs(a-b))) }

// log is like math.Log, but is also correct for subnormal numbers on amd64.
func log(x float64) float64 {
	if x < 0x1p-1022 {
		return math.Log(x*0x1p64) - 64*math.Ln2
	}
	return math.Log(x)
}

// normalTailQuantile returns approximately the smallest z >= 0 with normalTail(z) <= tail.
func normalTailQuantile(tail float64) (z float64) {
	for normalTail(z) > tail {
		z += 1.0 / 16
	}
	return z
}

// tails holds the probabilities that a random variable is below and above some point. Both are
// stored, so that the smaller probability keeps its full floating-point precision.
type tails struct{ below, above float64 }

func normalTails(z float64) tails {
	small := normalTail(math.Abs(z))
	if z < 0 {
		return tails{small, 1 - small}
	}
	return tails{1 - small, small}
}

// until returns the probability that a random variable lies between two points, and a bound on the
// round-off error of that probability. The tail probabilities at the lower point are in `t`, and
// those at the higher point are in `next`.
func (t tails) until(next tails) (mass, allowance float64) {
	if next.below < t.above && t.below < t.above {
		return max(next.below-t.below, 0), next.below * roundOffMargin
	}
	return max(t.above-next.above, 0), t.above * roundOffMargin
}
