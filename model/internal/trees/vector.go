package trees

import "errors"

// A gradient or Hessian sum can be too large for one element of the update vector, so it is sent as
// two elements: low + high·2^16. These are called its low and high digits. The vector holds all low
// digits, followed by all high digits, and both can be summed exactly over nodes. A low digit is a
// signed 16-bit integer. On a node with few rows, the high digits are therefore zero and take no
// space in the sparse encoding.
const (
	digitBits = 16
	maxDigit  = 1 << 23
)

// errTooLarge reports that a gradient sum is too large for the update vector. A node trains on at
// most 2^20 rows. With that many rows, the sum overflows only if the mean residual reaches 8
// standard deviations.
var errTooLarge = errors.New("the sum of the examples' gradients overflows the update; use at " +
	"most 8 million examples on one node or in one pooled data set")

// Len returns the length of the vectors that Contribute returns.
func (e *Ensemble) Len() int { return 2 * (e.histogramsOffset() + 2*e.allCells) }

// digits builds an update vector from gradient and Hessian sums. A sum can be too large for one
// element, so it is split into two elements: sum = low + high·2^16.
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

// gradSums holds the sum of the gradients and the sum of the Hessians of a set of rows.
type gradSums struct{ g, h float64 }

func (a gradSums) plus(b gradSums) gradSums { return gradSums{a.g + b.g, a.h + b.h} }

// summedVector is the element-wise sum of the update vectors that the nodes sent in one training
// step.
type summedVector []int64

func (t summedVector) at(i int) float64 { return float64(t[len(t)/2+i]<<digitBits + t[i]) }

// read fills `to` with the gradient and Hessian sums that start at index `from` of the vector. It
// divides the gradients by g and the Hessians by h, which are powers of two. Negative Hessians,
// which only a Byzantine node can cause, are clamped to 0.
func (t summedVector) read(to []gradSums, from int, g, h float64) []gradSums {
	low, high := t[from:][:2*len(to)], t[len(t)/2+from:][:2*len(to)]
	perG, perH := 1/g, 1/h
	for i := range to {
		gradient, hessian := high[2*i]<<digitBits+low[2*i], high[2*i+1]<<digitBits+low[2*i+1]
		to[i] = gradSums{float64(gradient) * perG, float64(max(hessian, 0)) * perH}
	}
	return to
}
