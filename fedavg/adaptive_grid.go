package fedavg

import (
	"fmt"
	"math"

	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/job/mechanism"
	"choir.example/model/codec"
)

// CodecAdaptive is the value of Compression.Codec for grids that follow the size of the updates.
const CodecAdaptive = "adaptive"

// At returns the algorithm for a round with the given steps of the adaptive codec, one for each
// vector of an update. Its shapes, grids and Combine are that round's. The first round has no
// steps. Steps from somebody else must pass CheckSteps.
func (a *Algorithm) At(steps []int32) *Algorithm {
	if !a.usesAdaptiveSteps() {
		return a
	}
	at := *a
	at.steps = steps
	return &at
}

// usesAdaptiveSteps reports whether the grids follow the steps. Under masks they do not: updates
// stay on the fine grid, and their encoding rounds them.
func (a *Algorithm) usesAdaptiveSteps() bool {
	return a.Adaptive && !mechanism.MasksOf(a.Privacy).On
}

// CheckSteps refuses steps that no round of the algorithm has.
func (a *Algorithm) CheckSteps(given []int32) error {
	want := 0
	if a.Adaptive {
		want = 1 + a.Strategy.Needs().Vectors
	}
	if len(given) != 0 && len(given) != want {
		return fmt.Errorf("%d steps of the codec, want %d", len(given), want)
	}
	return intcodec.CheckStep(nil, given)
}

// GridOf returns the grid of the i-th vector of an update, in the round that At chose.
func (a *Algorithm) GridOf(i int) codec.Grid {
	if !a.usesAdaptiveSteps() {
		return a.Grid
	}
	return gridAt(a.stepOf(i))
}

func gridAt(step int32) codec.Grid { return codec.Grid{Range: intcodec.StepSize(step) * MaxQ} }

// stepOf returns the step of the i-th vector. Under a clip norm all vectors have the delta's,
// because one bound on the integers holds for them all.
func (a *Algorithm) stepOf(i int) int32 {
	if a.Clip > 0 {
		i = 0
	}
	if i < len(a.steps) {
		return min(a.steps[i], a.maxStep())
	}
	return min(intcodec.NearestStep(a.Grid.Step()), a.maxStep())
}

// maxStep is the largest step. Rounding adds up to a quarter of a squared step to the square of
// each coordinate. This step keeps that below a sixteenth of the squared clip norm.
func (a *Algorithm) maxStep() int32 {
	if a.Clip == 0 {
		return intcodec.CoarsestStep
	}
	return intcodec.StepAtMost(a.Clip / (2 * math.Sqrt(float64(a.Size()))))
}
