package fedavg

import "cmp"

// A Rule is a robust aggregation rule. It replaces the weighted mean, so that a few Byzantine nodes
// cannot control the result. It is called once per round for each vector of the updates. A rule
// keeps no state between calls; anything that must persist is part of the server's state. To give
// bit-identical results on every processor, it may use only + − × ÷ and square roots in float64,
// with explicit rounding.
type Rule interface {
	// Check returns an error if the rule's guarantee does not hold for this number of updates. The
	// error suggests the nearest settings that would work.
	Check(updates int) error
	// Needs reports which inputs Combine requires in addition to the vectors.
	Needs() RuleNeeds
	// Combine writes the result to c.Out. It is called only if Check accepted the number of
	// vectors.
	Combine(c *Combination) error
}

// RuleNeeds lists the inputs that a rule requires in addition to vectors and weights.
type RuleNeeds struct {
	Memory  bool // true if the rule needs its own result from the previous round
	Trusted bool // true if the rule needs an update that the server computed from trusted examples
}

// Combination is the input and output of a rule. Vectors holds the quantised vectors, sorted by
// node name and each as long as Out. A rule may write only to Out.
type Combination struct {
	Vectors [][]int32
	Weights []int64 // weights reported by the nodes; not verified
	// Last is the previous round's result in grid units, or zeros in the first round. It is nil
	// unless RuleNeeds.Memory is set.
	Last    []float64
	Trusted []int32   // the server's trusted update; nil unless RuleNeeds.Trusted is set
	Seed    uint64    // random seed of this round, for randomised rules
	Out     []float64 // the result, in grid units; initially zero
	// The `Finer` field is the step size of the configured quantisation grid (Algorithm.Grid)
	// divided by the step size of this round's grid. 0 is treated as 1. The two grids can differ,
	// because tiles and the codec change the grid in each round. A rule's settings always refer to
	// the configured grid.
	Finer float64

	// In a round with tiles, these hold Vectors and Trusted before rounding, in grid units.
	unrounded [][]float32
	trusted   []float32
}

// onGrid converts a length from steps of the configured quantisation grid (Algorithm.Grid) to steps
// of this round's grid.
func (c *Combination) onGrid(length float64) float64 { return float64(length * cmp.Or(c.Finer, 1)) }
