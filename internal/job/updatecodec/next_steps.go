package updatecodec

import (
	"math"

	"choir.example/fedavg"
	"choir.example/internal/encoding/intcodec"
)

// This file chooses the quantisation step sizes for compressing masked updates. A step size must
// match the magnitude of the round's sum. That magnitude is not known in advance, so it is
// estimated from earlier rounds. The estimate is the root mean square of a group's weighted sum,
// divided by sumNormFactor. All arithmetic in this file gives the same results on every processor.

// maxStepDecrease limits how much the quantisation step of compressed masked updates can shrink
// from one round to the next. A finer step covers a smaller range of values. Without this limit,
// one round with unusually small updates could make the next round's sum overflow.
const maxStepDecrease = intcodec.StepsPerOctave / 2

// sumNormFactor estimates how many times larger the norm of a weighted sum is than the norm of one
// update. With weights w, the factor is Σw if the updates are identical, and √Σw² if they are
// independent. The function returns the geometric mean of these two extremes, which is within a
// factor of 3 of both for any group size.
func sumNormFactor(weights []uint64) float64 {
	var sum, squares uint64
	for _, w := range weights {
		sum, squares = sum+w, squares+w*w
	}
	return math.Sqrt(float64(sum) * math.Sqrt(float64(squares)))
}

// NextSteps returns the quantisation step sizes for the next round's masked updates, one per
// vector. It returns nil if the round's vectors are never compressed (see Rotates).
//
// Call it once for each group of nodes, with the group's sum and the weights of the nodes in that
// sum. The `next` argument is the result of the previous call, or nil in the first call. For each
// vector, the final result holds the largest step size that any group needs.
func (r Round) NextSteps(next []int32, sum *fedavg.Sum, weights []uint64) (all []int32) {
	if !r.Rotates() {
		return nil
	}
	for i, v := range sum.Vectors {
		seen := norm(v) / math.Sqrt(float64(len(v))) / sumNormFactor(weights)
		step := intcodec.NearestStep(max(seen, 1) * r.Spacing)
		if r.narrow() {
			step = min(max(step, r.Steps[i]-maxStepDecrease), r.Steps[i]+intcodec.MaxStepRise)
		}
		if next != nil {
			step = max(step, next[i])
		}
		all = append(all, step)
	}
	return all
}

func norm(v []int64) float64 {
	var squared float64
	for _, x := range v {
		squared += float64(float64(x) * float64(x))
	}
	return math.Sqrt(squared)
}
