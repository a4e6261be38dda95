package livequality

import "math"

// Validation is a model's result on validation rows, summed over nodes. Nodes report no daily
// values for a masked job, so its quality is monitored by comparing such results.
type Validation struct {
	Value float64 // the primary metric
	// Weight is like Score.Weight, with each group counted as one row. It is 0 if unknown.
	Weight float64
	MAE    float64 // mean absolute error; only for an RMSE
}

// Sufficient reports whether the result is precise enough to be compared.
func (v Validation) Sufficient() bool { return v.Weight >= minWeight }

// WorseThan reports whether the metric with the given key has degraded since an earlier result, by
// the thresholds of a fleet's live metric. Both results must be sufficient. They are treated as
// independent samples, which overstates the noise if they share rows.
func (v Validation) WorseThan(earlier Validation, key string) bool {
	was, now := badness(key, earlier.Value), badness(key, v.Value)
	if now-was < minDegradation(key, was) {
		return false
	}
	pooled := func(own, other float64) float64 {
		return (own*v.Weight + other*earlier.Weight) / (v.Weight + earlier.Weight)
	}
	// One outlier can multiply an RMSE, and the sums do not give its standard error. They do give
	// that of the MAE, which grows with an outlier as fast as the MAE itself.
	if isErrorMetric(key) {
		// A small earlier sample may have missed the long tail, so its variance is pooled.
		own, other := v.errorVariance(), earlier.errorVariance()
		other = max(other, pooled(own, other))
		return v.MAE-earlier.MAE > fleetZScore*math.Sqrt(own/v.Weight+other/earlier.Weight)
	}
	unit := max(unitStdErr(key, pooled(now, was)), unitStdErr(key, (was+now)/2))
	return now-was > fleetZScore*unit*math.Sqrt(1/v.Weight+1/earlier.Weight)
}

// errorVariance returns the variance of one row's absolute error.
func (v Validation) errorVariance() float64 { return max(v.Value*v.Value-v.MAE*v.MAE, 0) }
