package fedavg

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/encoding/intcodec"
)

// Nodes vote on the next round's steps. For each vector an update ends its scalars with a ballot:
// a row of zeros with a single 1. Scalars add up without weights, so the sum of the ballots is a
// histogram of the votes, and the next step is their median. It lies between honest votes as long
// as fewer than half of the nodes lie, whatever their weights and however long they try.

// stepToRMS is the step that a node votes for, as a multiple of the root mean square of its
// vector. Most coordinates then round to zero, and the rest cost about 0.85 bits a parameter.
const stepToRMS = 4

// Finer steps, as multiples of the root mean square.
const (
	// for a vector whose rounding errors come back in the next round; coarser ones would grow
	mirroredToRMS = 1
	// where rounding errors do not average out: robust rules compare single updates, and the
	// median of mostly zeros is zero
	singleToRMS = 1.0 / 16
	// for a private update, which is mostly noise; stepToRMS would triple its variance. The median
	// node's step must also suit a much larger node, which has less noise and more weight.
	noisedToRMS = 1.0 / 32
)

// noisedBits is what a normally distributed coordinate costs at noisedToRMS.
const noisedBits = 7

// largeModelParams is the number of parameters from which bytes matter. A smaller model's step is
// finer in proportion, so each halving costs one more bit a parameter and still saves bytes.
const largeModelParams = 1 << 16

// ballotLen is the number of choices on a ballot.
const ballotLen = 32

// A ballot's choices are moves of the step. In the first round they are octaves apart, so that the
// second round has its step whatever the model.
type ballotChoices struct{ stay, unaliased, maxMove int32 }

var (
	firstChoices = ballotChoices{stay: 10, unaliased: intcodec.StepsPerOctave, maxMove: ballotLen - 1}
	laterChoices = ballotChoices{stay: intcodec.MaxStepFall, unaliased: 1,
		maxMove: intcodec.MaxStepFall + intcodec.MaxStepRise}
)

// ballots is the number of ballots in an update.
func (a *Algorithm) ballots() int {
	if !a.usesAdaptiveSteps() {
		return 0
	}
	return 1 + a.Strategy.Needs().Vectors
}

// choices returns the choices for the i-th vector, and the step that they move.
func (a *Algorithm) choices(i int) (ballotChoices, int32) {
	if len(a.steps) == 0 {
		return firstChoices, intcodec.FirstStep
	}
	return laterChoices, a.stepOf(i)
}

// stepRatio is the step that suits the i-th vector, as a multiple of its root mean square.
func (a *Algorithm) stepRatio(i int) float64 {
	ratio := stepToRMS * min(1, float64(a.Size())/largeModelParams)
	if a.Privacy.Protects() {
		ratio = min(ratio, noisedToRMS)
	}
	needs := a.Strategy.Needs()
	_, personal := a.Strategy.(Personal)
	m, mirrors := a.Strategy.(stateMirror)
	switch {
	case a.Each(), !mirrors && (needs.Vectors > 0 || needs.Memory > 0 && !personal):
		return min(ratio, singleToRMS)
	case mirrors:
		if vector, _ := m.mirroredVector(); vector == i {
			return min(ratio, mirroredToRMS)
		}
	}
	return ratio
}

// vote fills in the ballot of the i-th vector, which has this norm. Zeros say nothing about the
// next update, so they vote to stay.
func (a *Algorithm) vote(ballot []int64, i int, norm float64) {
	c, from := a.choices(i)
	choice := c.stay
	if norm > 0 {
		want := intcodec.NearestStep(a.stepRatio(i) * norm / math.Sqrt(float64(a.Size())))
		choice += int32(math.Ceil(float64(want-from)/float64(c.unaliased) - .5)) // the finer of two
	}
	clear(ballot)
	ballot[min(max(choice, 0), c.maxMove)] = 1
}

// checkBallots refuses scalars that do not end with n ballots of one vote each.
func checkBallots(scalars []int64, n int) error {
	for i := range n {
		ballot := ballotOf(scalars, i, n)
		at := slices.Index(ballot, 1)
		if at < 0 || !allWithin(ballot[:at], 0) || !allWithin(ballot[at+1:], 0) {
			return fmt.Errorf("the ballot for the step of vector %d does not hold exactly one vote", i)
		}
	}
	return nil
}

// ballotOf returns the i-th of the n ballots at the end of scalars.
func ballotOf(scalars []int64, i, n int) []int64 {
	return scalars[len(scalars)-(n-i)*ballotLen:][:ballotLen]
}

// NextSteps returns the steps of the adaptive codec for the round after a training round, from the
// sum that Combine accepted. Call it on the algorithm of that round, see At. Masked updates have no
// votes, so there are no steps for them here.
func (a *Algorithm) NextSteps(round uint64, sum *Sum) []int32 {
	n := a.ShapeIn(round).Ballots
	if n == 0 {
		return a.steps
	}
	next, moved := make([]int32, n), false
	for i := range next {
		if i > 0 && a.Clip > 0 { // see stepOf
			next[i] = next[0]
			continue
		}
		c, from := a.choices(i)
		choice := min(medianChoice(ballotOf(sum.Scalars, i, n), c.stay), c.maxMove)
		next[i] = max(min(from+(choice-c.stay)*c.unaliased, a.maxStep()), intcodec.FinestStep)
		moved = moved || choice != c.stay
	}
	if !moved { // so a first round of zeros keeps its wide choices for the next
		return a.steps
	}
	return next
}

// medianChoice returns the median choice of a histogram. Between two middle votes it is the choice
// nearest to stay, so that half of the nodes move nothing.
func medianChoice(votes []int64, stay int32) int32 {
	var all int64
	for _, n := range votes {
		all += n
	}
	low, high, below := int32(0), int32(0), int64(0)
	for choice, n := range votes {
		if 2*below < all {
			low = int32(choice)
		}
		if 2*below <= all {
			high = int32(choice)
		}
		below += n
	}
	return min(max(stay, low), high)
}
