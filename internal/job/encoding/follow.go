package encoding

import (
	"math"

	"choir.example/fedavg"
)

// Under masks, a round's steps say how large its sums are expected to be. Each is the exponent, in
// quarters of an octave, of a vector's root mean square on the grid, divided by the group's reach.
// They follow the sums alone. All arithmetic here is the same on every processor.

// The range of a step under masks, and how far it moves from one rotated round to the next. It
// falls slowly, because one quiet round must not make the next one wrap.
const (
	LeastStep, MostStep = -16, 104
	MostFall, MostRise  = 2, 8
)

// deviation returns 2^(step/4).
func deviation(step int32) float64 {
	step = min(max(step, LeastStep), MostStep)
	quarters := [4]float64{1, 1.189207115002721, math.Sqrt2, 1.681792830507429}
	return math.Ldexp(quarters[step&3], int(step>>2))
}

// reach is how much longer a weighted sum is than its updates. That is Σw if they agree, and √Σw²
// if they are independent. The geometric mean is within a factor of 3 of both.
func reach(weights []uint64) float64 {
	var sum, squares uint64
	for _, w := range weights {
		sum, squares = sum+w, squares+w*w
	}
	return math.Sqrt(float64(sum) * math.Sqrt(float64(squares)))
}

// Follow returns the next round's steps, given the sum of one more group and the weights of its
// survivors. next is what it returned for the other groups, or nil; the largest sum decides. It
// returns nil if the round's vectors are never rotated.
func (r Round) Follow(next []int32, sum *fedavg.Sum, weights []uint64) []int32 {
	if !r.Rotates() {
		return nil
	}
	steps := make([]int32, len(sum.Vectors))
	for i, v := range sum.Vectors {
		least, most := int32(LeastStep), int32(MostStep)
		if r.narrow() {
			least, most = max(least, r.Steps[i]-MostFall), min(most, r.Steps[i]+MostRise)
		}
		if next != nil {
			least = next[i]
		}
		seen := norm(v) / math.Sqrt(float64(len(v))) / reach(weights)
		for steps[i] = least; steps[i] < most && deviation(steps[i]) < seen; {
			steps[i]++
		}
	}
	return steps
}

func norm(v []int64) float64 {
	var squared float64
	for _, x := range v {
		squared += float64(float64(x) * float64(x))
	}
	return math.Sqrt(squared)
}
