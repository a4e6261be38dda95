package eval

import (
	"cmp"
	"math"
	"slices"
)

// Sample holds the count, sum and sum of squares of a set of numbers, such as per-row losses. The
// zero value is an empty sample.
type Sample struct {
	Count        int64
	Sum, Squares float64
}

// Add adds a number, unless it is NaN.
func (s *Sample) Add(x float64) {
	if !math.IsNaN(x) {
		// The float64 conversion stops the compiler from using a fused multiply-add, so that the
		// result is the same on every processor.
		*s = s.Plus(Sample{1, x, float64(x * x)})
	}
}

// Plus returns the union of two samples.
func (s Sample) Plus(o Sample) Sample {
	return Sample{s.Count + o.Count, s.Sum + o.Sum, s.Squares + o.Squares}
}

// MeanAboveZero reports whether the mean is more than z standard errors above 0 (a z-test).
func (s Sample) MeanAboveZero(z float64) bool {
	n := float64(s.Count)
	return n > 1 && s.Sum > z*math.Sqrt(max(s.Squares-s.Sum*s.Sum/n, 0)*n/(n-1))
}

// meanBelowZero reports whether the mean is significantly below 0 in a one-sided t-test. The
// significance level is given as a z-score; for example, z = 2 means about 2.3%. It returns false
// for fewer than three values. `periods`, unless it is 0, limits the degrees of freedom.
func (s Sample) meanBelowZero(z float64, periods int64) bool {
	if s.Count < 3 || s.Sum >= 0 {
		return false
	}
	n := float64(s.Count)
	between := s.Sum * s.Sum / n
	within := max(s.Squares-between, 0)
	freedom := float64(cmp.Or(periods, s.Count) - 1)
	return studentTail(math.Sqrt((n-1)*between/within), freedom) < normalTail(z)
}

// MeanStdDev returns the mean and the population standard deviation.
func MeanStdDev(values []float64) (mean, stdDev float64) {
	if len(values) > 0 && slices.Min(values) == slices.Max(values) {
		return values[0], 0 // the sums would leave a rounding error
	}
	n, variance := float64(len(values)), 0.0
	for _, x := range values {
		mean += x / n
	}
	for _, x := range values {
		variance += (x - mean) * (x - mean) / n
	}
	return mean, math.Sqrt(variance)
}

// Quantile sorts the values in place and returns their q-quantile, or 0 if there are none. If the
// quantile falls between two values, it returns their midpoint.
func Quantile(values []float64, q float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	at := q * float64(len(values)-1)
	return (values[int(at)] + values[int(math.Ceil(at))]) / 2
}

// UpperQuantile sorts the values in place and returns their q-quantile. If the quantile falls
// between two values, it returns the larger one. The slice must not be empty.
func UpperQuantile[T cmp.Ordered](values []T, q float64) T {
	slices.Sort(values)
	return values[min(int(q*float64(len(values))), len(values)-1)]
}
