package losses

import "math"

// BestConstant returns the outputs that minimise a loss if they may not depend on the example. It
// returns nil for zeros, and where it does not know better. shares are those of the label's classes
// among so many rows; nil for a number, which is standardised and taken to be normal.
//
// Each class gets half a row more, so that a class that nobody has seen is unlikely but can be
// learnt.
func BestConstant(name string, outputs int, shares []float64, rows int64) (out []float64) {
	logShare := func(class int) float64 { return math.Log(shares[class] + .5/float64(rows)) }
	if l, ok := parseIntervalLoss(name); ok {
		normal := func(q float64) float64 { return math.Sqrt2 * math.Erfinv(2*q-1) }
		return []float64{0, min(max(normal(l.quantiles[0]), -4), 4),
			min(max(normal(l.quantiles[1]), -4), 4)}
	}
	switch {
	case name == "logistic" && outputs == 1 && len(shares) == 2:
		return []float64{logShare(1) - logShare(0)}
	case name == "softmax" && outputs == len(shares):
		for class := range shares {
			out = append(out, logShare(class)+math.Log(float64(outputs)))
		}
	}
	return out
}
