package intcodec

import (
	"fmt"
	"math"
)

// A step is the distance between neighbouring values of a quantisation grid. It is sent and agreed
// on as a small integer e, which stands for 2^(e/4), so that every processor gets the same float:
//
//	grid := codec.Grid{Range: intcodec.StepSize(e) * codec.MaxQ}

// StepsPerOctave is the difference between a step and one of twice its size.
const StepsPerOctave = 4

// Bounds of a step.
const (
	FinestStep   = -40 * StepsPerOctave
	CoarsestStep = 8 * StepsPerOctave
)

// FirstStep is the step of a round that follows no updates. It is about 4e-6, below what matters to
// a parameter, and its grid reaches to ±32.
const FirstStep = -18 * StepsPerOctave

// How far a step may move from one round to the next, once it has left FirstStep. A fall only costs
// bytes, so it may be faster.
const (
	MaxStepRise = 2 * StepsPerOctave
	MaxStepFall = 4 * StepsPerOctave
)

// stepMantissas are 2^(i/4), cut to 16 bits, so that their products with a grid's integers are
// exact.
var stepMantissas = [StepsPerOctave]float64{1, 38968.0 / 32768, 46341.0 / 32768, 55109.0 / 32768}

// StepSize returns the size of a step.
func StepSize(e int32) float64 { return math.Ldexp(stepMantissas[e&(StepsPerOctave-1)], int(e>>2)) }

// StepAtMost returns the coarsest step that is no larger than size, or FinestStep if there is none.
func StepAtMost(size float64) int32 {
	e := int32(CoarsestStep)
	for e > FinestStep && !(StepSize(e) <= size) {
		e--
	}
	return e
}

// NearestStep returns the step that differs from size by the least factor.
func NearestStep(size float64) int32 { return StepAtMost(size * 1.0905) } // 2^(1/8)

// CheckStep refuses steps out of bounds, and steps that lie too far from those of the round before.
// before is empty if that round had FirstStep.
func CheckStep(before, next []int32) error {
	if len(before) > 0 && len(next) != len(before) {
		return fmt.Errorf("%d steps follow %d", len(next), len(before))
	}
	for i, e := range next {
		if e < FinestStep || e > CoarsestStep {
			return fmt.Errorf("step %d is outside [%d, %d]", e, FinestStep, CoarsestStep)
		}
		if len(before) > 0 && (e > before[i]+MaxStepRise || e < before[i]-MaxStepFall) {
			return fmt.Errorf("step %d lies too far from %d, the step before", e, before[i])
		}
	}
	return nil
}
