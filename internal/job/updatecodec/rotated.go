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

// Under masks the adaptive codec is that of Bonawitz et al. 2019, "Federated Learning with
// Autotuned Communication-Efficient Secure Aggregation". All nodes rotate their vectors alike,
// weight them, round them at random to one step, and send them modulo a small power of two. Only
// the sum must fit into that ring. We differ in that a wrap is detected, and voids the round.

const (
	// headroomDeviations is how many of its expected deviations a sum may lie from zero. The largest
	// of a million normal numbers lies at 5, so the updates may grow about fivefold from one round to
	// the next. The price is an error of a tenth of a deviation.
	headroomDeviations = 32
	// minRotatedLength is the length of the shortest vector that is rotated. Below it, the protocol's
	// own messages outweigh the saving.
	minRotatedLength = 4096
	// maxStepRatio is how many times the step may exceed the one that would suit the lightest
	// survivors.
	maxStepRatio = 8
)

// Rotates reports whether the round's vectors are rotated, if it has steps. Nothing may round
// after shared noise.
func (r Round) Rotates() bool {
	return r.Adaptive && !r.Shape.Summed && len(r.Shape.Vectors) > 0 &&
		r.Shape.Vectors[0] >= minRotatedLength
}

func (r Round) narrow() bool { return r.Rotates() && len(r.Steps) == len(r.Shape.Vectors) }

// ForGroup returns the round as one group sees it. weights are those of all its members, and any
// threshold of them may survive. Without it, the group is the nodes of the sum.
func (r Round) ForGroup(weights []uint64, threshold int) Round {
	r.members, r.threshold = weights, threshold
	return r
}

// ForRosterGroup is ForGroup for a group of a roster.
func (r Round) ForRosterGroup(g *secagg.Group) Round {
	return r.ForGroup(g.Weights(^secagg.Set(0)), g.Threshold())
}

// rotationSeed returns the public seed of the signs of a vector.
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

// ring returns the step of a rotated vector in the units of a fedavg.Sum, and the bits of its ring.
// Rounding errors grow with the root of the group's size, so four times the nodes take a bit more.
// It takes further bits if the heavy members could drop out and leave a sum of mostly errors.
func (r Round) ring(i int, unit uint64) (step float64, width int) {
	half := headroomDeviations * intcodec.StepSize(r.Steps[i]) / r.Spacing
	width = 8 + (bits.Len(uint(len(r.members)-1))+1)/2
	lightest := slices.Sorted(slices.Values(r.members))[:min(r.threshold, len(r.members))]
	maxN := max(math.Ldexp(maxStepRatio*half*sumNormFactor(lightest), 1-width), float64(unit))
	for step = math.Ldexp(half*sumNormFactor(r.members), 1-width); step > maxN; step /= 2 {
		width++
	}
	return max(step, float64(unit)), width // a finer step reveals weights; see weightedField
}

// rotatedField is a vector that is weighted and then rounded, as in weightedField, but to a coarser
// step.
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

// unrotate turns a sum of rotated steps into a sum on the grid, within ±maxN.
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
