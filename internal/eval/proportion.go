package eval

import "math"

// ProportionStdErr returns the standard error of a proportion p that was observed in n trials.
func ProportionStdErr(p, n float64) float64 { return math.Sqrt(p * (1 - p) / n) }

// ProportionHigher reports whether the proportion a/n exceeds b/m by more than z standard errors (a
// pooled two-proportion z-test).
func ProportionHigher(a, n, b, m int64, z float64) bool {
	difference := float64(a)/float64(n) - float64(b)/float64(m)
	pooled := float64(a+b) / float64(n+m)
	return difference > z*math.Sqrt(pooled*(1-pooled)*(1/float64(n)+1/float64(m)))
}
