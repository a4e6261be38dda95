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

// At returns the algorithm for a round that uses the given step sizes of the adaptive codec, one
// for each vector of an update. The shapes, grids and Combine method of the result apply to that
// round. For the first round, steps is empty. Validate untrusted steps with CheckSteps first.
func (a *Algorithm) At(steps []int32) *Algorithm {
	if !a.usesAdaptiveSteps() {
		return a
	}
	at := *a
	at.steps = steps
	return &at
}

// usesAdaptiveSteps reports whether the quantisation grids depend on the adaptive codec's step
// sizes. They do not with secure aggregation: updates then stay on the fine grid, and the masked
// encoding rounds them.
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

// stepOf returns the step size of the i-th vector. With a clip norm, all vectors use the delta's
// step size, because a single integer norm bound applies to all of them.
func (a *Algorithm) stepOf(i int) int32 {
	if a.Clip > 0 {
		i = 0
	}
	if i < len(a.steps) {
		return min(a.steps[i], a.maxStep())
	}
	return min(intcodec.NearestStep(a.Grid.Step()), a.maxStep())
}

// maxStep returns the largest allowed step size. Rounding adds up to step²/4 to the square of each
// coordinate. The limit keeps the total below a sixteenth of the squared clip norm.
func (a *Algorithm) maxStep() int32 {
	if a.Clip == 0 {
		return intcodec.CoarsestStep
	}
	return intcodec.StepAtMost(a.Clip / (2 * math.Sqrt(float64(a.Size()))))
}
