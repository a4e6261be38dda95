package fedavg

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/encoding/intcodec"
)

// With the adaptive codec, nodes vote on the next round's step sizes. An update's scalars end with
// one ballot per vector, and each ballot is a one-hot vector. Scalars are summed without weights,
// so the sum of the ballots is a histogram of the votes. The next step size is the median vote. As
// long as fewer than half of the nodes are Byzantine, the median lies between honest votes,
// regardless of the nodes' weights and of how many rounds an attack lasts.

// stepToRMS is the quantisation step size that a node normally votes for, as a multiple of the root
// mean square (RMS) of its update vector. With this step size, most coordinates round to zero, and
// the encoding takes about 0.85 bits per parameter.
const stepToRMS = 4

// builtInToRMS is the coarsest step in the tiles of a built-in network. Its quiet tiles get finer
// steps than on one grid, so stepToRMS would make its updates an eighth larger.
const builtInToRMS = 4.5

// Finer step sizes for special cases, as multiples of the vector's root mean square.
const (
	// mirroredToRMS is the relative step size for a vector that a node both sends in its update and
	// adds to its own state, as in SCAFFOLD. The vector's rounding errors affect the next round, so
	// with a coarser step size they would grow from round to round.
	mirroredToRMS = 1
	// singleToRMS is the relative step size for cases in which the nodes' rounding errors do not
	// average out. For example, robust aggregation may take the median of the updates. With a
	// coarse step size, most values would round to zero, and so would their median.
	singleToRMS = 1.0 / 16
	// noisedToRMS is the relative step size for a differentially private update, which is mostly
	// noise. It is small for two reasons:
	//
	//   - Rounding with the usual step size (stepToRMS) would triple the update's variance.
	//   - All nodes share one step size, so it must also suit the nodes with the most rows. Their
	//     updates have less noise and more weight than a typical node's.
	noisedToRMS = 1.0 / 32
)

// noisedBits is the typical number of bits per coordinate in a differentially private update with
// the adaptive codec. It assumes normally distributed values and the step size given by
// noisedToRMS.
const noisedBits = 7

// largeModelParams is the number of parameters at which a model counts as large. For large models,
// the adaptive codec uses its coarsest quantisation step. Smaller models use a
// proportionally finer step, because their updates are small anyway. A model of half the size needs
// one more bit per parameter, but its update is still smaller in total.
const largeModelParams = 1 << 16

// ballotLen is the number of options that a node has when it votes on the next quantisation step
// size.
const ballotLen = 32

// ballotChoices defines the options that nodes have when they vote on the next quantisation step
// size. The options are numbered from 0 to `maxMove`. Option number `stay` keeps the current step
// size. `spacing` is the difference between the exponents of adjacent options.
//
// In the first round, adjacent options differ by a factor of two, so that any model reaches a
// suitable step size by the second round.
type ballotChoices struct{ stay, spacing, maxMove int32 }

var (
	firstChoices = ballotChoices{stay: 10, spacing: intcodec.StepsPerOctave, maxMove: ballotLen - 1}
	laterChoices = ballotChoices{stay: intcodec.MaxStepFall, spacing: 1,
		maxMove: intcodec.MaxStepFall + intcodec.MaxStepRise}
)

// ballots returns the number of votes on step sizes in an update: one per vector with the adaptive
// codec, and none otherwise.
func (a *Algorithm) ballots() int {
	if !a.usesAdaptiveSteps() {
		return 0
	}
	return 1 + a.Strategy.Needs().Vectors
}

// choices returns the options from which nodes choose when they vote on the next quantisation step
// size of vector i. It also returns the base step size. Each option is a change relative to that
// base.
func (a *Algorithm) choices(i int) (ballotChoices, int32) {
	if len(a.steps) == 0 {
		return firstChoices, intcodec.FirstStep
	}
	return laterChoices, a.stepOf(i)
}

// stepRatio returns the preferred step size of the i-th vector, as a multiple of the vector's root
// mean square.
func (a *Algorithm) stepRatio(i int) float64 {
	coarsest := float64(stepToRMS)
	if a.plan != nil && !a.ownModel {
		coarsest = builtInToRMS
	}
	ratio := min(coarsest, stepToRMS*float64(a.Size())/largeModelParams)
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

// vote records the node's vote on the next quantisation step size of an update's i-th vector. The
// preferred step size is proportional to the vector's norm. A zero vector gives no information
// about the next update, so the node then votes to keep the current step size.
func (a *Algorithm) vote(ballot []int64, i int, norm float64) {
	c, from := a.choices(i)
	choice := c.stay
	if norm > 0 {
		want := intcodec.NearestStep(a.stepRatio(i) * norm / math.Sqrt(float64(a.Size())))
		// Choose the option that is nearest to the preferred step size. If two are equally near,
		// choose the finer one.
		choice += int32(math.Ceil(float64(want-from)/float64(c.spacing) - .5))
	}
	clear(ballot)
	ballot[min(max(choice, 0), c.maxMove)] = 1
}

// checkBallots validates an update's votes on the next quantisation step sizes. The scalars must
// end with n one-hot vectors, each of which is one vote.
func checkBallots(scalars []int64, n int) error {
	for i := range n {
		ballot := ballotOf(scalars, i, n)
		at := slices.Index(ballot, 1)
		if at < 0 || !allWithin(ballot[:at], 0) || !allWithin(ballot[at+1:], 0) {
			return fmt.Errorf("the step size ballot for vector %d does not contain exactly one vote", i)
		}
	}
	return nil
}

// ballotOf returns the vote on the quantisation step size of vector i. The `scalars` slice ends
// with n votes, one for each vector.
func ballotOf(scalars []int64, i, n int) []int64 {
	return scalars[len(scalars)-(n-i)*ballotLen:][:ballotLen]
}

// NextSteps returns the adaptive codec's quantisation step sizes for the next round. Each step size
// is the median of the nodes' votes, which are included in `sum`. The step sizes stay unchanged if
// the updates contain no votes, as with masked updates.
//
// The receiver must be the result of [Algorithm.At] for the given round, and `sum` must have been
// accepted by Combine.
func (a *Algorithm) NextSteps(round uint64, sum *Sum) []int32 {
	n := a.ShapeIn(round).Ballots
	if n == 0 {
		return a.steps
	}
	next, moved := make([]int32, n), false
	for i := range next {
		// If updates are clipped, all vectors use the step size of the first vector.
		if i > 0 && a.Clip > 0 {
			next[i] = next[0]
			continue
		}
		c, from := a.choices(i)
		choice := min(medianChoice(ballotOf(sum.Scalars, i, n), c.stay), c.maxMove)
		next[i] = max(min(from+(choice-c.stay)*c.spacing, a.maxStep()), intcodec.FinestStep)
		moved = moved || choice != c.stay
	}
	// If the nodes voted for no change, keep the current step sizes (a.steps). If all updates of
	// the first round were zero, a.steps is still empty. The next round's vote then offers the same
	// wide range of step sizes as the first round's.
	if !moved {
		return a.steps
	}
	return next
}

// medianChoice returns the median of the nodes' votes on the next quantisation step size. `votes`
// holds the number of votes for each option, and `stay` is the option that means no change.
//
// If the two middle votes differ, it picks the option in their range that is closest to `stay`. A
// change therefore needs the votes of more than half of the nodes.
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
