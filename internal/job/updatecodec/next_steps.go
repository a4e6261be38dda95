package updatecodec

import (
	"math"

	"choir.example/fedavg"
	"choir.example/internal/encoding/intcodec"
)

// Under masks, a round's steps say how large its sums are expected to be: each is the root mean
// square of a vector's weighted sum, divided by the group's reach. They follow the sums alone. All
// arithmetic here is the same on every processor.

// maxStepDecrease is how far a step falls from one rotated round to the next. It is little, because
// one quiet round must not make the next one wrap.
const maxStepDecrease = intcodec.StepsPerOctave / 2

// sumNormFactor is how much longer a weighted sum is than its updates. That is Σw if they agree,
// and √Σw² if they are independent. In a group, the geometric mean is within a factor of 3 of both.
func sumNormFactor(weights []uint64) float64 {
	var sum, squares uint64
	for _, w := range weights {
		sum, squares = sum+w, squares+w*w
	}
	return math.Sqrt(float64(sum) * math.Sqrt(float64(squares)))
}

// NextSteps returns the next round's steps, given the sum of one more group and the weights of its
// survivors. next is what it returned for the other groups, or nil; the largest sum decides. It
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
