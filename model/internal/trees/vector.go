package trees

import "errors"

// A sum can be larger than a vector's coordinate, so it travels as two digits: the vector has all
// low digits, and then all high ones. Both add up exactly. A low digit has a sign and two bytes, so
// the high digits of a small node are zeros, which cost nothing in the sparse encoding.
const (
	digitBits = 16
	maxDigit  = 1 << 23
)

// errTooLarge cannot happen to the 2^20 rows of a node, unless their errors are 8 deviations.
var errTooLarge = errors.New("the gradients of the examples add up to more than a vector holds; " +
	"use at most 8 million examples in one place")

// Len is the length of a step's vectors.
func (e *Ensemble) Len() int { return 2 * (e.histogramsOffset() + 2*e.allCells) }

// digits is a vector that is being added up.
type digits struct {
	low, high []int32
	overflow  bool
}

func (d *digits) add(at int, v int64) {
	v += int64(d.low[at])
	low := int16(v)
	d.low[at] = int32(low)
	if int64(low) != v {
		high := int64(d.high[at]) + (v-int64(low))>>digitBits
		d.high[at], d.overflow = int32(high), d.overflow || high > maxDigit || high < -maxDigit
	}
}

// gradSums are the sums of gradients and Hessians of some rows.
type gradSums struct{ g, h float64 }

func (a gradSums) plus(b gradSums) gradSums { return gradSums{a.g + b.g, a.h + b.h} }

// summedVector is the sum of all vectors of a step.
type summedVector []int64

func (t summedVector) at(i int) float64 { return float64(t[len(t)/2+i]<<digitBits + t[i]) }

// read fills to with the pairs of sums from a place on, given the units of a gradient and a
// Hessian. Only a liar makes a Hessian negative.
func (t summedVector) read(to []gradSums, from int, g, h float64) []gradSums {
	for i := range to {
		to[i] = gradSums{t.at(from+2*i) / g, max(t.at(from+2*i+1), 0) / h}
	}
	return to
}
