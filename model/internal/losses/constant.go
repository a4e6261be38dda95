package losses

import "math"

// BestConstant returns the constant outputs that minimise the named loss. It returns nil if those
// outputs are all zero or are unknown.
//
// `shares` holds the relative frequency of each class, and `rows` is the total number of rows. Each
// class's count is increased by 0.5, so that a class without rows can still be learnt. For a
// numeric label, `shares` is nil, and the label is assumed to have a standard normal distribution.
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
