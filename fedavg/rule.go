package fedavg

import "cmp"

// A Rule combines vectors in place of the weighted mean, so that a few liars cannot decide the
// result. It is called once a round for each vector of the updates. It keeps nothing between calls:
// what it must remember is part of the server's state. To give the same bits on every processor, it
// may use only + − × ÷ and square roots in float64, with explicit rounding.
type Rule interface {
	// Check returns an error if the rule cannot keep its promise with this number of updates. The
	// error names the nearest settings that would work.
	Check(updates int) error
	// Needs says what Combine reads beside the vectors.
	Needs() RuleNeeds
	// Combine writes the result to c.Out. Check has accepted the number of vectors.
	Combine(c *Combination) error
}

// RuleNeeds is what a rule reads beside vectors and weights.
type RuleNeeds struct {
	Memory  bool // its result of the last round
	Trusted bool // an update that the server made from examples it trusts
}

// Combination is the input and output of a rule. Vectors are integers on the updates' grid, sorted
// by node name, each as long as Out. A rule only writes to Out.
type Combination struct {
	Vectors [][]int32
	Weights []int64 // as the nodes claim them
	// the last round's result, on the grid; zeros in the first; nil unless RuleNeeds.Memory
	Last    []float64
	Trusted []int32   // nil unless RuleNeeds.Trusted
	Seed    uint64    // of this round, for rules that draw
	Out     []float64 // the result, in steps of the grid; starts as zeros
	// With the adaptive codec each round has a grid of its own. A rule's settings are on
	// Algorithm.Grid, and one of its steps is Finer steps of this round. 0 stands for 1.
	Finer float64
}

// onGrid converts a length on Algorithm.Grid to the grid of the vectors.
func (c *Combination) onGrid(length float64) float64 { return float64(length * cmp.Or(c.Finer, 1)) }
