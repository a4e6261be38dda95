package updatecodec

import (
	"fmt"
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/secagg"
)

// Round holds everything about a round's updates that secure aggregation needs. It is derived only
// from the task, so all nodes and coordinators have the same value.
type Round struct {
	Shape fedavg.Shape
	Masks mechanism.Masks
	// Limit is the largest magnitude of a vector's coordinate.
	Limit int64
	// Tally is nil unless nodes send counts, such as tree histograms, instead of parameter changes.
	// It gives the range of each count. These ranges are narrower than the general bound
	// (Round.Limit), so masked updates need fewer bits.
	Tally family.Bounded
	// WeightCap is the job's weight_cap setting. It applies to rounds in which nodes send counts,
	// such as tree histograms. In such a round, each node announces an upper bound on its number of
	// examples. The bound is at most WeightCap. A node that may use more examples than that
	// announces no bound.
	WeightCap int64
	// `Means` is true if the update's scalars are averaged over the nodes, as in training rounds.
	// Each scalar is then split into its high and low bits, and both parts are multiplied by the
	// update's weight.
	Means bool
	// `Counts` says how many scalars at the end of an update are example counts, such as histogram
	// bins. An example count cannot exceed the update's weight, so it needs fewer bits than the
	// other scalars.
	Counts int
	// Outputs is the number of outputs of the evaluated model.
	Outputs int
	// SeparateEvaluations is true if a node masks its evaluation results separately from the rest
	// of its update. These results are then summed over the node's fixed set instead of its whole
	// group.
	SeparateEvaluations bool
	// Differences is the length of Update.Differences. If it is not 0, these take the place of the
	// evaluations and the review in the group's sum.
	Differences int

	// Adaptive is true if this round may compress updates with the adaptive codec. It is false if
	// the job does not use that codec. A compressed sum can overflow, and the round must then be
	// repeated. Adaptive is therefore also false if a repeated round would leak information (see
	// fedavg.Algorithm.isDeterministic). [Round.Rotates] checks further conditions.
	Adaptive bool
	// `Steps` holds the quantisation step size with which each vector is compressed. Each size is
	// stored as an exponent that intcodec.CheckStep has validated. If the slice is empty, the
	// vectors are sent uncompressed.
	Steps []int32
	// Spacing is the distance between adjacent points of the vectors' quantisation grid.
	Spacing float64
	// Number is the round number. Nodes apply a random rotation to their vectors before compressing
	// them, and this number seeds that rotation.
	Number uint64

	banded    bool     // whether adjacent bins of evaluation histograms are merged; see bandEdges
	members   []uint64 // weights of all members of the group; set by ForGroup
	threshold int
	// `public` is the upper bound that the node announces for its number of examples. It is used in
	// rounds in which nodes send counts, such as tree histograms. See SetPublicWeight.
	public uint64
}

// Training returns the Round for a training round of an algorithm, without evaluations.
func Training(a *fedavg.Algorithm, number uint64) Round {
	r := Round{Shape: a.ShapeIn(number), Masks: mechanism.MasksOf(a.Privacy), Means: true,
		Limit: int64(a.Grid.Limit()), WeightCap: a.WeightCap, Outputs: a.Network.Outputs(),
		Adaptive: a.CompressesMasked(), Spacing: a.Grid.Step(), Number: number, banded: a.Coarse}
	nth := family.RoundInRun(number, a.Began)
	if t := family.ForTraining(a.Network.Family(), a.Coarse).Tally(nth, a.Recount); t != nil {
		r.Limit, r.Adaptive = fedavg.MaxQ, false
		r.Tally, _ = t.(family.Bounded)
	}
	return r
}

// Terms returns a job's requirements on its secure aggregation groups.
func Terms(m mechanism.Masks) secagg.Terms {
	return secagg.Terms{HideAmong: m.HideAmong, Colluders: m.Colluders}
}

// Cipher returns the cipher that generates a job's masks.
func Cipher(m mechanism.Masks) secagg.Cipher {
	if m.Cipher == mechanism.ChaCha20 {
		return secagg.ChaCha20
	}
	return secagg.AES
}

// hiddenExamplesWeight is the weight that a node announces to keep its number of examples secret.
// It is used only in rounds in which nodes send counts, such as tree histograms.
const hiddenExamplesWeight = fedavg.MaxWeight

// weight returns the aggregation weight of an update. This is normally the weight that the node
// announced during the key exchange. It is 1 if nodes send counts, such as tree histograms.
func (r Round) weight(announced uint64) int64 {
	if r.Tally != nil {
		return 1
	}
	return int64(announced)
}

// CheckWeight returns an error if an announced weight is out of range for the round.
func (r Round) CheckWeight(announced uint64) error {
	maxN := min(r.Shape.WeightCap, fedavg.MaxWeight)
	if r.Tally != nil {
		maxN = hiddenExamplesWeight
	}
	if announced < 1 || announced > uint64(maxN) {
		return fmt.Errorf("weight %d is outside [1, %d]", announced, maxN)
	}
	return nil
}

// checkGroup validates a masking group's weights and its rounding unit. Each member rounds its
// weighted values to multiples of that unit.
//
// The unit must be a power of two, so that the encoding is exact. It must also be at least as large
// as every weight. Otherwise a node's values would remain recognisable as multiples of its public
// weight, which could reveal them in the sum.
func (r Round) checkGroup(unit uint64, weights []uint64) error {
	if bits.OnesCount64(unit) != 1 || unit > fedavg.MaxWeight {
		return fmt.Errorf("the rounding unit is %d; expected a power of two up to %d",
			unit, fedavg.MaxWeight)
	}
	for _, w := range weights {
		if err := r.CheckWeight(w); err != nil {
			return err
		}
		if w > unit {
			return fmt.Errorf("weight %d exceeds the group's rounding unit %d", w, unit)
		}
	}
	return nil
}
