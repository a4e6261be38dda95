package updatecodec

import (
	"math"

	"choir.example/fedavg"
	"choir.example/internal/encoding/intcodec"
)

// With secure aggregation, a round's quantisation steps reflect the expected magnitude of its sums.
// Each step is the root mean square of a vector's weighted sum, divided by the group's
// sumNormFactor. The steps depend only on the sums of earlier rounds. All arithmetic in this file
// gives the same results on every processor.

// maxStepDecrease limits how much a quantisation step can shrink between two rounds that rotate
// their vectors. It is small so that one round with small updates does not make the next round's
// sum overflow.
const maxStepDecrease = intcodec.StepsPerOctave / 2

// sumNormFactor estimates the ratio of the norm of a weighted sum to the norm of one update. The
// ratio is Σw if the updates are identical, and √Σw² if they are independent. The function returns
// the geometric mean, which is within a factor of 3 of both for any group size.
func sumNormFactor(weights []uint64) float64 {
	var sum, squares uint64
	for _, w := range weights {
		sum, squares = sum+w, squares+w*w
	}
	return math.Sqrt(float64(sum) * math.Sqrt(float64(squares)))
}

// NextSteps returns the next round's quantisation steps. Call it once per group, with the group's
// sum and the weights of its survivors. As the next argument, pass the result of the previous call,
// or nil for the first group. The final result holds the largest step over all groups. NextSteps
// returns nil if the round's vectors are never rotated.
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
