package eval

import (
	"math"
	"math/big"
)

// Moments is a fixed-point version of Sample, which can be aggregated exactly across nodes. Sum and
// Squares are in units of 1/Grid.
type Moments struct{ Count, Sum, Squares int64 }

// Grid is the fixed-point scale of Moments, and GridBits is its base-2 logarithm.
const (
	Grid     = 1 << GridBits
	GridBits = 20
)

// Plus returns the moments of the rows in m and o combined.
func (m Moments) Plus(o Moments) Moments {
	return Moments{m.Count + o.Count, m.Sum + o.Sum, m.Squares + o.Squares}
}

// Minus returns the moments that remain after the rows in o are removed from m.
func (m Moments) Minus(o Moments) Moments {
	return Moments{m.Count - o.Count, m.Sum - o.Sum, m.Squares - o.Squares}
}

// Mean returns the sample mean, or 0 if there are no rows.
func (m Moments) Mean() float64 { return float64(m.Sum) / Grid / float64(max(m.Count, 1)) }

// Variance returns the sample variance, or 0 if there are fewer than two rows.
func (m Moments) Variance() float64 {
	if m.Count < 2 {
		return 0
	}
	n, mean := float64(m.Count), m.Mean()
	return math.Max(float64(m.Squares)/Grid-n*mean*mean, 0) / (n - 1)
}

// Consistent reports whether the count, sum and sum of squares are mathematically possible
// together. For example, they must not imply a negative variance.
func (m Moments) Consistent() bool {
	return m.Count >= 0 && m.Squares >= 0 && (m.Count > 0 || m.Squares == 0) &&
		product(m.Sum, m.Sum).Cmp(product(m.Count, Grid, m.Squares)) <= 0
}

// Exceeds reports whether the mean is greater than a threshold, given in tenths of a standard
// error. The threshold may be negative. The result is false if there are no rows. It uses integer
// arithmetic, because coordinators must get the same result when they replay the Raft log.
func (m Moments) Exceeds(tenths int32) bool {
	switch {
	case m.Count < 1:
		return false
	case tenths == 0 || m.Sum > 0 && tenths < 0 || m.Sum <= 0 && tenths > 0:
		return m.Sum > 0
	}
	// Compare the squared t statistic with the squared threshold. The squared statistic is mean² /
	// (variance/n), which equals (n − 1)·sum² / (n·Grid·squares − sum²). Cross-multiplying avoids
	// the division.
	spread := product(m.Count, Grid, m.Squares)
	spread.Sub(spread, product(m.Sum, m.Sum))
	spread.Mul(spread, product(int64(tenths), int64(tenths)))
	far := product(100, m.Count-1, m.Sum, m.Sum).Cmp(spread) > 0
	return far == (tenths > 0)
}

func product(factors ...int64) *big.Int {
	p := big.NewInt(1)
	for _, f := range factors {
		p.Mul(p, big.NewInt(f))
	}
	return p
}
