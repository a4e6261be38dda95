package updatecodec

import (
	"fmt"
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/secagg"
)

// Round holds everything about a round's updates that secure aggregation needs. It is derived only
// from the task, so all nodes and coordinators have the same value.
type Round struct {
	Shape fedavg.Shape
	Masks mechanism.Masks
	// Limit is the largest magnitude of a vector's coordinate.
	Limit int64
	// Tally provides tighter bounds for the vector in a round that uses a family.Tally. It may be
	// nil.
	Tally family.Bounded
	// WeightCap is the largest number of examples that a node may reveal through its announced
	// weight in a round that uses a family.Tally.
	WeightCap int64
	// Means is true if the scalars are to be averaged, as in training rounds. Each scalar is then
	// stored as a high and a low digit, both multiplied by the update's weight.
	Means bool
	// Counts is the number of scalars, at the end of the list, that are counts of examples. None of
	// them can exceed the update's weight.
	Counts int
	// Outputs is the number of outputs of the evaluated model.
	Outputs int
	// SeparateEvaluations is true if the evaluations are masked separately from the rest of the
	// update, and are summed only over the node's fixed set.
	SeparateEvaluations bool

	// Adaptive is true if the job uses the adaptive codec and this round may use it too. The codec
	// can overflow and void the round, which is not safe for every round; see isDeterministic and
	// Rotates.
	Adaptive bool
	// Steps holds the round's quantisation step for each vector, validated by intcodec.CheckStep.
	// Without steps, vectors are not rotated or coarsely quantised.
	Steps []int32
	// Spacing is the distance between adjacent points of the vectors' quantisation grid.
	Spacing float64
	// Number is the round number, which seeds the rotation.
	Number uint64

	banded    bool     // whether evaluation histograms are sent in bands; see bandEdges
	members   []uint64 // see ForGroup
	threshold int
	public    uint64 // public weight in a family.Tally round; see SetPublicWeight
}

// Training returns the Round for a training round of an algorithm, without evaluations.
func Training(a *fedavg.Algorithm, number uint64) Round {
	r := Round{Shape: a.ShapeIn(number), Masks: mechanism.MasksOf(a.Privacy), Means: true,
		Limit: int64(a.Grid.Limit()), WeightCap: a.WeightCap, Outputs: a.Network.Outputs(),
		Adaptive: a.Adaptive && !isDeterministic(a), Spacing: a.Grid.Step(), Number: number, banded: a.Coarse}
	nth := family.RoundInRun(number, a.Began)
	if t := family.ForTraining(a.Network.Family(), a.Coarse).Tally(nth, a.Recount); t != nil {
		r.Limit, r.Adaptive = fedavg.MaxQ, false
		r.Tally, _ = t.(family.Bounded)
	}
	return r
}

// isDeterministic reports whether a node's update may be fully determined by the model and its
// rows. Such rounds must not risk an overflow. An overflow voids the round, and the same updates
// would then be part of a second sum.
func isDeterministic(a *fedavg.Algorithm) bool {
	_, once := a.Strategy.(fedavg.FedSGD)
	return once || a.Local.Optimiser.Kind == "gd"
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

// hiddenExamplesWeight is the weight that a node announces to hide its number of examples in a
// round that uses a family.Tally.
const hiddenExamplesWeight = fedavg.MaxWeight

// weight converts an announced weight to the weight of the update.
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

// checkGroup validates a group's rounding unit and weights. The unit must be a power of two, so
// that the encoding is exact. No weight may exceed it, so that rounding hides that each node's
// values are multiples of its weight.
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
