package intcodec

import (
	"fmt"
	"math"
)

// A step size is the distance between neighbouring values of a quantisation grid. Nodes and
// coordinators send it as a small integer e, the step exponent, which represents the size 2^(e/4).
// This ensures that every processor derives the same floating-point grid:
//
//	grid := codec.Grid{Range: intcodec.StepSize(e) * codec.MaxQ}

// StepsPerOctave is the amount by which a step exponent must increase to double the quantisation
// step size.
const StepsPerOctave = 4

// Minimum and maximum step exponents, for step sizes of 2^-40 and 2^8.
const (
	FinestStep   = -40 * StepsPerOctave
	CoarsestStep = 8 * StepsPerOctave
)

// FirstStep is the step exponent to use before any updates have been seen. It gives a quantisation
// grid with a range of ±32 and a step size of about 4e-6. A change of 4e-6 is negligible for a
// model parameter.
const FirstStep = -18 * StepsPerOctave

// These constants limit how much a step exponent may change between consecutive rounds. The limits
// do not apply if the previous round used FirstStep. The exponent may fall faster than it rises. A
// lower exponent means a finer quantisation step, whose only cost is that updates take more bytes.
const (
	MaxStepRise = 2 * StepsPerOctave
	MaxStepFall = 4 * StepsPerOctave
)

// stepMantissas holds 2^(i/4), rounded to 16 bits so that products with grid integers are exact.
var stepMantissas = [StepsPerOctave]float64{1, 38968.0 / 32768, 46341.0 / 32768, 55109.0 / 32768}

// StepSize returns the step size for the exponent e, which is approximately 2^(e/4).
func StepSize(e int32) float64 { return math.Ldexp(stepMantissas[e&(StepsPerOctave-1)], int(e>>2)) }

// StepAtMost returns the largest step exponent whose step size is at most size, or FinestStep if
// there is none.
func StepAtMost(size float64) int32 {
	e := int32(CoarsestStep)
	for e > FinestStep && !(StepSize(e) <= size) {
		e--
	}
	return e
}

// NearestStep returns the step exponent whose step size is closest to the given size on a
// logarithmic scale. The factor 1.0905 is 2^(1/8), which is half a step on that scale.
func NearestStep(size float64) int32 { return StepAtMost(size * 1.0905) }

// CheckStep validates a round's step exponents (`next`), which determine the quantisation step
// sizes. It returns an error if an exponent is out of range or differs too much from the previous
// round's (`before`). If the previous round used FirstStep, `before` should be empty.
func CheckStep(before, next []int32) error {
	if len(before) > 0 && len(next) != len(before) {
		return fmt.Errorf("got %d step sizes, but the previous round had %d", len(next), len(before))
	}
	for i, e := range next {
		if e < FinestStep || e > CoarsestStep {
			return fmt.Errorf("step size exponent %d is outside [%d, %d]", e, FinestStep, CoarsestStep)
		}
		if len(before) > 0 && (e > before[i]+MaxStepRise || e < before[i]-MaxStepFall) {
			return fmt.Errorf("step size exponent %d is too far from the previous round's exponent %d",
				e, before[i])
		}
	}
	return nil
}
