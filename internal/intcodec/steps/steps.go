// Package steps has the step sizes of the adaptive codec. A step is the distance between neighbours
// on a grid. It travels and is agreed on as a small integer e, which stands for 2^(e/4), so that
// every processor turns it into the same float.
//
//	grid := codec.Grid{Range: steps.Size(e) * codec.MaxQ}
//
// The package does not know what is rounded.
package steps

import (
	"fmt"
	"math"
)

// Octave is the difference between a step and one of twice its size.
const Octave = 4

// Bounds of a step.
const (
	Finest   = -40 * Octave
	Coarsest = 8 * Octave
)

// First is the step of a round that follows no updates. It is about 4e-6, below what matters to a
// parameter, and its grid reaches to ±32.
const First = -18 * Octave

// How far a step may move from one round to the next, once it has left First. A fall only costs
// bytes, so it may be faster.
const (
	MostRise = 2 * Octave
	MostFall = 4 * Octave
)

// fractions are 2^(i/4), cut to 16 bits, so that their products with a grid's integers are exact.
var fractions = [Octave]float64{1, 38968.0 / 32768, 46341.0 / 32768, 55109.0 / 32768}

// Size returns the size of a step.
func Size(e int32) float64 { return math.Ldexp(fractions[e&(Octave-1)], int(e>>2)) }

// AtMost returns the coarsest step that is no larger than size, or Finest if there is none.
func AtMost(size float64) int32 {
	e := int32(Coarsest)
	for e > Finest && !(Size(e) <= size) {
		e--
	}
	return e
}

// Nearest returns the step that differs from size by the least factor.
func Nearest(size float64) int32 { return AtMost(size * 1.0905) } // 2^(1/8)

// Check refuses steps out of bounds, and steps that lie too far from those of the round before.
// before is empty if that round had First.
func Check(before, next []int32) error {
	if len(before) > 0 && len(next) != len(before) {
		return fmt.Errorf("%d steps follow %d", len(next), len(before))
	}
	for i, e := range next {
		if e < Finest || e > Coarsest {
			return fmt.Errorf("step %d is outside [%d, %d]", e, Finest, Coarsest)
		}
		if len(before) > 0 && (e > before[i]+MostRise || e < before[i]-MostFall) {
			return fmt.Errorf("step %d lies too far from %d, the step before", e, before[i])
		}
	}
	return nil
}
