package updatecodec

import (
	"math"
	"math/bits"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/hadamard"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/secagg"
)

// This file compresses masked updates in jobs that use the adaptive codec. It follows Bonawitz et
// al. 2019, "Federated Learning with Autotuned Communication-Efficient Secure Aggregation".
//
// Each node rotates its vector randomly and multiplies it by the node's weight. It then rounds the
// values stochastically, and sends them modulo a small power of two. All nodes use the same
// rotation and the same rounding step.
//
// One node's values may wrap around, as long as the sum does not. Unlike the paper, choir detects a
// sum that wraps around. The round then produces no model.

const (
	// headroomDeviations is the safety margin against overflow in a sum of compressed masked
	// updates. It is measured in expected standard deviations of the sum's coordinates. A
	// coordinate that exceeds the margin overflows.
	//
	// Among a million normally distributed coordinates, the largest is only about 5 standard
	// deviations. Updates can therefore grow about fivefold from one round to the next without
	// overflowing. In exchange, the quantisation error is a tenth of a standard deviation.
	headroomDeviations = 32
	// minRotatedLength is the minimum length at which a masked vector is compressed by rotation and
	// coarse quantisation. Compressing a shorter vector would save little compared with the other
	// messages of secure aggregation.
	minRotatedLength = 4096
	// maxStepRatio limits the rounding error of a compressed sum when nodes drop out of a group.
	//
	// A quantisation step that suits the whole group may be too coarse for the remaining members.
	// In the worst case, only the members with the lowest weights remain. The group's step may be
	// at most maxStepRatio times the ideal step for that worst case.
	maxStepRatio = 8
)

// Rotates reports whether the round's masked vectors are eligible for compression by random
// rotation and coarse quantisation. They are actually compressed only if r.Steps is also set.
//
// Rotates returns false if the nodes share the differential privacy noise, because vectors must not
// be rounded after that noise is added.
func (r Round) Rotates() bool {
	return r.Adaptive && !r.Shape.Summed && len(r.Shape.Vectors) > 0 &&
		r.Shape.Vectors[0] >= minRotatedLength
}

func (r Round) narrow() bool { return r.Rotates() && len(r.Steps) == len(r.Shape.Vectors) }

// ForGroup returns a copy of the round for one secure aggregation group. The members' weights
// determine the quantisation step of compressed vectors. `weights` must include members that drop
// out later. `threshold` is the minimum number of members that must remain.
//
// If ForGroup is not called, the group is assumed to consist of exactly the nodes in the sum.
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

// ring chooses how vector i is quantised in a compressed masked update. It returns the quantisation
// step, in the units of a fedavg.Sum, and the number of bits per coordinate.
//
// Rounding errors grow with the square root of the group size, so one bit is added each time the
// group size quadruples. More bits are added if the members' weights are very unequal, so that the
// sum stays accurate even if the members with high weights drop out.
func (r Round) ring(i int, unit uint64) (step float64, width int) {
	half := headroomDeviations * intcodec.StepSize(r.Steps[i]) / r.Spacing
	width = 8 + (bits.Len(uint(len(r.members)-1))+1)/2
	lightest := slices.Sorted(slices.Values(r.members))[:min(r.threshold, len(r.members))]
	maxN := max(math.Ldexp(maxStepRatio*half*sumNormFactor(lightest), 1-width), float64(unit))
	for step = math.Ldexp(half*sumNormFactor(r.members), 1-width); step > maxN; step /= 2 {
		width++
	}
	// Keep the quantisation step at least as large as `unit`, an upper bound on the nodes' weights.
	// With a finer step, a coordinator could use the public weights to recover individual values
	// from the sum.
	return max(step, float64(unit)), width
}

// rotatedField returns the section of a masked update that holds vector i in compressed form. The
// node rotates the vector randomly, multiplies it by the node's weight and rounds it
// stochastically. The rounding step is coarser than in weightedField.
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

// unrotate decodes a sum of compressed vectors in place. It first undoes the random rotation that
// was generated from `seed`. It then multiplies each value by `step` to convert it back to the
// job's quantisation grid. The results are clamped to ±maxN.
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
