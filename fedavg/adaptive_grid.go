package fedavg

import (
	"fmt"
	"math"

	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/job/mechanism"
)

// CodecAdaptive is the value of Compression.Codec that adapts the quantisation grid in each round
// to the magnitude of the updates.
const CodecAdaptive = "adaptive"

// At returns a copy of the algorithm that uses one round's quantisation step sizes. It is needed
// for the adaptive codec, which changes the step sizes in every round. The copy's methods, such as
// Shape, GridOf and Combine, use the given sizes.
//
// `steps` has one size for each vector of an update, and is empty in the first round. Validate
// untrusted step sizes with CheckSteps first.
func (a *Algorithm) At(steps []int32) *Algorithm {
	if !a.usesAdaptiveSteps() {
		return a
	}
	at := *a
	at.steps = steps
	return &at
}

// usesAdaptiveSteps reports whether the adaptive codec sets the spacing of the quantisation grids
// in each round. It returns false if the job uses secure aggregation. In such a job, updates are
// first quantised on a fixed, fine grid, and are rounded again when they are masked.
func (a *Algorithm) usesAdaptiveSteps() bool {
	return a.Adaptive && a.plan == nil && !mechanism.MasksOf(a.Privacy).On
}

// CheckSteps returns an error if the adaptive codec's step sizes are invalid for this algorithm.
func (a *Algorithm) CheckSteps(given []int32) error {
	want := 0
	if a.Adaptive {
		want = 1 + a.Strategy.Needs().Vectors
	}
	if len(given) != 0 && len(given) != want {
		return fmt.Errorf("got %d codec step sizes; expected %d", len(given), want)
	}
	return intcodec.CheckStep(nil, given)
}

// GridOf returns the quantisation grid of an update's i-th vector in the round selected by At.
func (a *Algorithm) GridOf(i int) codec.Grid {
	if !a.usesAdaptiveSteps() {
		return a.Grid
	}
	return gridAt(a.stepOf(i))
}

func gridAt(step int32) codec.Grid { return codec.Grid{Range: intcodec.StepSize(step) * MaxQ} }

// stepOf returns the quantisation step size of an update's i-th vector, as an exponent (see
// intcodec.StepSize). If updates are clipped, all vectors use the step size of the first vector.
// They need a common step size because they share one norm limit, which is measured in quantisation
// steps.
func (a *Algorithm) stepOf(i int) int32 {
	if a.Clip > 0 {
		i = 0
	}
	if i < len(a.steps) {
		return min(a.steps[i], a.maxStep())
	}
	return min(intcodec.NearestStep(a.Grid.Step()), a.maxStep())
}

// maxStep returns the largest quantisation step size that the adaptive codec may choose, as an
// exponent (see intcodec.StepSize).
//
// The limit matters if updates are clipped, because rounding can increase an update's squared norm
// by step²/4 per coordinate. The limit keeps the total increase within a sixteenth of the squared
// clip norm.
func (a *Algorithm) maxStep() int32 {
	if a.Clip == 0 {
		return intcodec.CoarsestStep
	}
	return intcodec.StepAtMost(a.Clip / (2 * math.Sqrt(float64(a.Size()))))
}
