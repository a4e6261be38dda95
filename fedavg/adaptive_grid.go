package fedavg

import (
	"fmt"
	"math"

	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/job/mechanism"
	"choir.example/model/codec"
)

// CodecAdaptive is the value of Compression.Codec that adapts the quantisation grid in each round
// to the magnitude of the updates.
const CodecAdaptive = "adaptive"

// At returns the algorithm to use in one round of a job with the adaptive codec. The steps argument
// holds that round's quantisation step sizes, one for each vector of an update, and is empty in the
// first round. The result's shapes, grids and Combine method use these step sizes. Validate
// untrusted step sizes with CheckSteps first.
func (a *Algorithm) At(steps []int32) *Algorithm {
	if !a.usesAdaptiveSteps() {
		return a
	}
	at := *a
	at.steps = steps
	return &at
}

// usesAdaptiveSteps reports whether the quantisation grids depend on the adaptive codec's step
// sizes. It returns false with secure aggregation. Updates then stay on the fixed, fine grid, and
// are rounded later, when they are masked.
func (a *Algorithm) usesAdaptiveSteps() bool {
	return a.Adaptive && !mechanism.MasksOf(a.Privacy).On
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

// stepOf returns the step size of an update's i-th vector. If updates are clipped, all vectors use
// the step size of the first one (the delta), because they share one norm limit in grid units.
func (a *Algorithm) stepOf(i int) int32 {
	if a.Clip > 0 {
		i = 0
	}
	if i < len(a.steps) {
		return min(a.steps[i], a.maxStep())
	}
	return min(intcodec.NearestStep(a.Grid.Step()), a.maxStep())
}

// maxStep returns the largest allowed step size. Rounding can increase the square of each
// coordinate by step²/4. If updates are clipped, the limit keeps the total increase below a
// sixteenth of the squared clip norm.
func (a *Algorithm) maxStep() int32 {
	if a.Clip == 0 {
		return intcodec.CoarsestStep
	}
	return intcodec.StepAtMost(a.Clip / (2 * math.Sqrt(float64(a.Size()))))
}
