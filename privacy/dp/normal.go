package dp

import "math"

// farTail is the number of deviations from which logScaledTail is exact to the last bits.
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

// logAdd returns log(exp(a) + exp(b)). One of them must be finite.
func logAdd(a, b float64) float64 { return max(a, b) + math.Log1p(math.Exp(-math.Abs(a-b))) }

// log is math.Log, except that it is also right for subnormal numbers on amd64.
func log(x float64) float64 {
	if x < 0x1p-1022 {
		return math.Log(x*0x1p64) - 64*math.Ln2
	}
	return math.Log(x)
}
