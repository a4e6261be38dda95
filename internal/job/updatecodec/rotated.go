package updatecodec

import (
	"math"
	"math/bits"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/hadamard"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/encoding/seeds"
	"choir.example/privacy/secagg"
)

// With secure aggregation, the adaptive codec follows Bonawitz et al. 2019, "Federated Learning
// with Autotuned Communication-Efficient Secure Aggregation". All nodes apply the same rotation to
// their vectors, weight them, round them stochastically to a common step, and send them modulo a
// small power of two. Only the sum has to fit in that ring. Unlike in the paper, a sum that wraps
// around is detected and voids the round.

const (
	// headroomDeviations is the largest magnitude that a sum can have without wrapping around, in
	// expected standard deviations of the sum. The largest of a million normal samples is about 5
	// standard deviations, so updates may grow about fivefold from one round to the next. The cost
	// is a quantisation error of a tenth of a standard deviation.
	headroomDeviations = 32
	// minRotatedLength is the minimum length of a vector that is rotated. For shorter vectors, the
	// messages of the secure aggregation protocol outweigh the saving.
	minRotatedLength = 4096
	// maxStepRatio limits the rounding error in the worst case, in which only the members with the
	// lowest weights survive. The quantisation step is at most this many times the ideal step for
	// that case.
	maxStepRatio = 8
)

// Rotates reports whether the round's vectors are rotated, provided that Steps is set. Vectors with
// shared noise are never rotated, because they must not be rounded after the noise is added.
func (r Round) Rotates() bool {
	return r.Adaptive && !r.Shape.Summed && len(r.Shape.Vectors) > 0 &&
		r.Shape.Vectors[0] >= minRotatedLength
}

func (r Round) narrow() bool { return r.Rotates() && len(r.Steps) == len(r.Shape.Vectors) }

// ForGroup returns a copy of the round for one group. weights are the weights of all its members,
// and threshold is the minimum number of survivors. If ForGroup is not called, the group is assumed
// to consist of exactly the nodes in the sum.
func (r Round) ForGroup(weights []uint64, threshold int) Round {
	r.members, r.threshold = weights, threshold
	return r
}

// ForRosterGroup calls ForGroup with the weights and threshold of g.
func (r Round) ForRosterGroup(g *secagg.Group) Round {
	return r.ForGroup(g.Weights(^secagg.Set(0)), g.Threshold())
}

// rotationSeed returns the public seed for the random signs in the rotation of vector i.
func (r Round) rotationSeed(i int) uint64 {
	return seeds.Derive("choir/rotation/v1", r.Number, "", uint64(i))
}

// rotate returns the rotated vectors of an update.
func (r Round) rotate(u *fedavg.Update) (all [][]float32) {
	for i, q := range u.Vectors {
		v := make([]float32, len(q))
		for k := range q {
			v[k] = float32(q[k])
		}
		hadamard.Rotate(v, r.rotationSeed(i))
		all = append(all, v)
	}
	return all
}

// ring returns the quantisation step of rotated vector i, in the units of a fedavg.Sum, and the bit
// width of its modular integers. Rounding errors grow with the square root of the group size, so
// four times as many nodes need one more bit. More bits are added if the members with high weights
// could drop out and leave a sum that is dominated by rounding errors.
func (r Round) ring(i int, unit uint64) (step float64, width int) {
	half := headroomDeviations * intcodec.StepSize(r.Steps[i]) / r.Spacing
	width = 8 + (bits.Len(uint(len(r.members)-1))+1)/2
	lightest := slices.Sorted(slices.Values(r.members))[:min(r.threshold, len(r.members))]
	maxN := max(math.Ldexp(maxStepRatio*half*sumNormFactor(lightest), 1-width), float64(unit))
	for step = math.Ldexp(half*sumNormFactor(r.members), 1-width); step > maxN; step /= 2 {
		width++
	}
	// a finer step could reveal individual values; see weightedField
	return max(step, float64(unit)), width
}

// rotatedField returns the field for a rotated vector. The vector is weighted and then rounded as
// in weightedField, but with a coarser step.
func (r Round) rotatedField(i int, unit uint64) field {
	step, width := r.ring(i, unit)
	return field{name: "vector", length: r.Shape.Vectors[i], ring: width, step: step,
		bounds: constantBounds(math.MinInt64, math.MaxInt64),
		read: func(u *updatePass, offset int, dst []int64) {
			factor, dither := float64(u.Weight)/step, u.dither()
			for k, x := range u.rotated[i][offset:][:len(dst)] {
				uniform := float64(float64(int64(dither.Uint64()>>11)) * 0x1p-53)
				dst[k] = int64(math.Floor(float64(float64(x)*factor) + uniform))
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) {
			copy(s.Vectors[i][offset:], src)
			if offset+len(src) == len(s.Vectors[i]) {
				unrotate(s.Vectors[i], r.rotationSeed(i), step, float64(s.Weight*fedavg.MaxQ))
			}
		}}
}

// unrotate converts a rotated sum, measured in steps, back to a sum on the quantisation grid. It
// works in place and clamps the result to ±maxN.
func unrotate(sum []int64, seed uint64, step, maxN float64) {
	v := make([]float32, len(sum))
	for k, x := range sum {
		v[k] = float32(x)
	}
	hadamard.Unrotate(v, seed)
	for k, x := range v {
		sum[k] = int64(min(max(math.RoundToEven(float64(x)*step), -maxN), maxN))
	}
}
