package updatecodec

import (
	"fmt"
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/secagg"
)

// Round describes the updates of a round closely enough to mask them. It follows from the task
// alone, so all nodes and coordinators have the same.
type Round struct {
	Shape fedavg.Shape
	Masks mechanism.Masks
	// largest magnitude of a vector's coordinate
	Limit int64
	// tighter bounds of a tally's vector; may be nil
	Tally family.Bounded
	// most examples that a tally's announced weight may reveal
	WeightCap int64
	// whether the scalars are pairs of digits times the update's weight, as in training rounds
	Means bool
	// number of scalars, the last ones, that count examples, so that they are at most the weight
	Counts int
	// of the evaluated model
	Outputs int
	// whether the evaluations are a second input, which is summed over the node's fixed set
	SeparateEvaluations bool

	// whether the job has the adaptive codec, and this round may be void; see Rotates
	Adaptive bool
	// of the round, one for each vector, checked by intcodec.CheckStep; without them the round is
	// exact
	Steps []int32
	// distance between neighbours on the vectors' grid
	Spacing float64
	// of the round; it chooses the rotation
	Number uint64

	banded    bool     // whether the histograms of evaluations travel in bands
	members   []uint64 // see ForGroup
	threshold int
	public    uint64 // of a tally, see SetPublicWeight
}

// Training describes a training round of an algorithm, without evaluations.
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

// isDeterministic reports whether updates may follow from the model and the rows alone. After a
// void round they would enter a second sum, so they must not risk a wrap.
func isDeterministic(a *fedavg.Algorithm) bool {
	_, once := a.Strategy.(fedavg.FedSGD)
	return once || a.Local.Optimiser.Kind == "gd"
}

// Terms returns what a job asks of its groups.
func Terms(m mechanism.Masks) secagg.Terms {
	return secagg.Terms{HideAmong: m.HideAmong, Colluders: m.Colluders}
}

// Cipher returns what generates a job's masks.
func Cipher(m mechanism.Masks) secagg.Cipher {
	if m.Cipher == mechanism.ChaCha20 {
		return secagg.ChaCha20
	}
	return secagg.AES
}

// hiddenExamplesWeight is the announced weight of a tally that does not tell its number of
// examples.
const hiddenExamplesWeight = fedavg.MaxWeight

// weight returns the weight of an update that was announced with a weight.
func (r Round) weight(announced uint64) int64 {
	if r.Tally != nil {
		return 1
	}
	return int64(announced)
}

// CheckWeight refuses a weight that no node of the round announces with its keys.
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

// checkGroup refuses weights and a unit with which the encoding would not be exact, or would not
// hide the weights' factors.
func (r Round) checkGroup(unit uint64, weights []uint64) error {
	if bits.OnesCount64(unit) != 1 || unit > fedavg.MaxWeight {
		return fmt.Errorf("unit %d is no power of two up to %d", unit, fedavg.MaxWeight)
	}
	for _, w := range weights {
		if err := r.CheckWeight(w); err != nil {
			return err
		}
		if w > unit {
			return fmt.Errorf("weight %d is above the unit %d", w, unit)
		}
	}
	return nil
}
