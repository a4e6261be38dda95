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
	// room is how many of its expected deviations a sum may lie from zero. The largest of a million
	// normal numbers lies at 5, so the updates may grow about fivefold from one round to the next.
	// The price is an error of a tenth of a deviation.
	room = 32
	// shortest is the length of the shortest vector that is rotated. Below it, the protocol's own
	// messages outweigh the saving.
	shortest = 4096
	// coarsest is how many times the step may exceed the one that would suit the lightest survivors.
	coarsest = 8
)

// Rotates reports whether the round's vectors are rotated, if it has steps. Nothing may round
// after shared noise.
func (r Round) Rotates() bool {
	return r.Adaptive && !r.Shape.Summed && len(r.Shape.Vectors) > 0 && r.Shape.Vectors[0] >= shortest
}

func (r Round) narrow() bool { return r.Rotates() && len(r.Steps) == len(r.Shape.Vectors) }

// Among returns the round as one group sees it. weights are those of all its members, and any
// threshold of them may survive. Without it, the group is the nodes of the sum.
func (r Round) Among(weights []uint64, threshold int) Round {
	r.members, r.threshold = weights, threshold
	return r
}

// In is Among for a group of a roster.
func (r Round) In(g *secagg.Group) Round {
	return r.Among(g.Weights(^secagg.Set(0)), g.Threshold())
}

// rotation returns the public seed of the signs of a vector.
func (r Round) rotation(i int) uint64 {
	return seeds.Derive("choir/rotation/v1", r.Number, "", uint64(i))
}

// rotate returns the rotated vectors of an update.
func (r Round) rotate(u *fedavg.Update) (all [][]float32) {
	for i, q := range u.Vectors {
		v := make([]float32, len(q))
		for k := range q {
			v[k] = float32(q[k])
		}
		hadamard.Rotate(v, r.rotation(i))
		all = append(all, v)
	}
	return all
}

// ring returns the step of a rotated vector in the units of a fedavg.Sum, and the bits of its ring.
// Rounding errors grow with the root of the group's size, so four times the nodes take a bit more.
// It takes further bits if the heavy members could drop out and leave a sum of mostly errors.
func (r Round) ring(i int, unit uint64) (step float64, width int) {
	half := room * intcodec.StepSize(r.Steps[i]) / r.Spacing
	width = 8 + (bits.Len(uint(len(r.members)-1))+1)/2
	lightest := slices.Sorted(slices.Values(r.members))[:min(r.threshold, len(r.members))]
	most := max(math.Ldexp(coarsest*half*reach(lightest), 1-width), float64(unit))
	for step = math.Ldexp(half*reach(r.members), 1-width); step > most; step /= 2 {
		width++
	}
	return max(step, float64(unit)), width // a finer step would not hide the weights, see weighted
}

// rotated is a vector that is weighted and then rounded, as in weighted, but to a coarser step.
func (r Round) rotated(i int, unit uint64) field {
	step, width := r.ring(i, unit)
	return field{name: "vector", length: r.Shape.Vectors[i], ring: width, step: step,
		bounds: between(math.MinInt64, math.MaxInt64),
		read: func(u *reading, offset int, dst []int64) {
			factor, dither := float64(u.Weight)/step, u.dither()
			for k, x := range u.rotated[i][offset:][:len(dst)] {
				uniform := float64(float64(int64(dither.Uint64()>>11)) * 0x1p-53)
				dst[k] = int64(math.Floor(float64(float64(x)*factor) + uniform))
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) {
			copy(s.Vectors[i][offset:], src)
			if offset+len(src) == len(s.Vectors[i]) {
				restore(s.Vectors[i], r.rotation(i), step, float64(s.Weight*fedavg.MaxQ))
			}
		}}
}

// restore turns a sum of rotated steps into a sum on the grid, within ±most.
func restore(sum []int64, seed uint64, step, most float64) {
	v := make([]float32, len(sum))
	for k, x := range sum {
		v[k] = float32(x)
	}
	hadamard.Unrotate(v, seed)
	for k, x := range v {
		sum[k] = int64(min(max(math.RoundToEven(float64(x)*step), -most), most))
	}
}
