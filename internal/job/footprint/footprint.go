// Package footprint estimates the peak memory that a job's model needs on a node and on a
// coordinator. Both use the estimates to decline a job before allocating memory for it. Each
// estimate adds up the copies that exist at the same time in each phase, and returns the total for
// the largest phase, in bytes.
//
// The estimates exclude choir itself, a node's rows and an external trainer's process. The
// replicated state machine never uses them.
package footprint

import (
	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
)

// sizes holds the size in bytes of one copy of each large object that a job keeps in memory, at
// four bytes per value.
type sizes struct {
	model   int64
	trained int64 // size of the parameters that are trained by gradient descent
	update  int64 // size of the vectors in one node's update
	state   int64 // size of the state that the coordinator keeps between rounds
}

func sizesOf(a *fedavg.Algorithm, round uint64) sizes {
	s, needs := sizes{model: 4 * int64(a.Network.Size())}, a.Strategy.Needs()
	if hasTrait(a, capability.Gradients) {
		s.trained = 4 * int64(a.Size())
	}
	for _, n := range a.ShapeIn(round).Vectors {
		s.update += 4 * int64(n)
	}
	s.state = int64(needs.State) * s.trained
	if a.Rule != nil && a.Rule.Needs().Memory {
		s.state += s.update
	}
	return s
}

func hasTrait(a *fedavg.Algorithm, t capability.Traits) bool {
	return family.Part(a.Network.Family()).Has(t)
}

// sparseCountsBytes is the allowance for one copy of a device's counts. Two copies have room for
// about 200,000 distinct pairs, which takes at least 40,000 purchases.
const sparseCountsBytes = 4 << 20

// Node returns the bytes that a node needs for a training round. Rounds are numbered from 1.
func Node(a *fedavg.Algorithm, round uint64) int64 {
	s := sizesOf(a, round)
	if a.SparseCounts(round) {
		s.update = min(s.update, sparseCountsBytes)
	}
	return nodeBytes(a, s)
}

// Local returns the bytes that a node needs to train a local model, whose counts are always dense.
func Local(a *fedavg.Algorithm) int64 { return nodeBytes(a, sizesOf(a, 1)) }

func nodeBytes(a *fedavg.Algorithm, s sizes) int64 {
	// While a node sends its update, two copies exist at a time: first the quantised update and the
	// signed payload, then the payload and its encrypted envelope.
	sending := 2 * s.update
	// Some models have parameters that are not trained by gradient descent. Such a model stays in
	// memory while the update is sent.
	if s.trained < s.model {
		sending += s.model
	}
	// Secure aggregation needs more memory, because the node retains its unmasked update and the
	// masked copy uses wider integers.
	if mechanism.MasksOf(a.Privacy).On {
		sending += 3 * s.update
	}
	// The peak is the largest of three phases: loading, training and sending. Loading needs twice
	// the model's size, for the file and the decoded parameters.
	return max(2*s.model, trainingBytes(a, s), sending)
}

// trainingBytes returns the bytes of memory that a node needs during local training.
func trainingBytes(a *fedavg.Algorithm, s sizes) int64 {
	needs, native := a.Strategy.Needs(), hasTrait(a, capability.Native)
	// Count the model-sized vectors that the strategy needs. Each extra vector in an update
	// (needs.Vectors) exists twice, as floats and as integers. Each vector that the node keeps
	// between rounds (needs.Memory) exists five times, because it is copied as it is read,
	// modified, encoded and encrypted.
	copies := 2*needs.Vectors + 5*needs.Memory
	bytes, frozen := s.model, 4*int64(a.Network.Frozen())
	switch {
	// choir trains this model itself. It needs a working copy of the trained parameters, their
	// gradient, the optimiser's state and the layers' activations.
	case native && s.trained > 0:
		copies += 2 + optimiserState(a)
		bytes += activationBytes(a)
		// Unlike the integers of one grid, tiles do not overwrite the model.
		if a.Tiles(2) {
			bytes += s.update
		}
		// Training allocates its buffers for the whole network, including any frozen layers. With
		// frozen layers, it also keeps two extra vectors, each as large as the trained parameters.
		if frozen > 0 {
			bytes += int64(2+optimiserState(a))*frozen + 2*s.trained
		}
	// With an external trainer, some strategies need two more vectors. One holds the trainer's
	// parameters, and the other holds a correction that is added to the trainer's gradients.
	case copies+needs.Scalars > 0:
		copies += 2
	// Masked tiles wait in a copy of the trained parameters.
	case a.Tiles(2) && mechanism.MasksOf(a.Privacy).On:
		copies++
	}
	// DP-SGD needs six more float32-sized copies of the parameters: one for the gradient of a
	// single row or user, two for the float64 sum, two for the int64 noise, and one for the integer
	// result.
	if mechanism.DPSGD(a.Privacy) {
		copies, bytes = copies+6, bytes+3*frozen
	}
	// Some strategies send the coordinator's state to the nodes along with the model. A node then
	// holds both the downloaded file and the decoded state.
	if needs.Shared > 0 {
		bytes += 2 * s.state
	}
	return bytes + int64(copies)*s.trained
}

// optimiserState is the number of values that an optimiser keeps for each parameter.
func optimiserState(a *fedavg.Algorithm) int {
	// FedSGD needs one value per parameter to accumulate the gradients of all batches.
	if _, gd := a.Strategy.(fedavg.FedSGD); gd {
		return 1
	}
	switch a.Local.Optimiser.Kind {
	case "", "sgd":
		return 0
	case "adam", "adamw":
		return 2
	}
	return 1
}

// activationBytes returns the size of the outputs of all layers for one batch, plus their
// gradients. The input batch is included only for images, which are large.
func activationBytes(a *fedavg.Algorithm) (bytes int64) {
	if len(a.Network.Spec().Input) == 3 {
		bytes = 4 * int64(a.Batch) * int64(a.Network.Inputs())
	}
	for _, l := range a.Network.Layers() {
		values := int64(a.Batch)
		for _, n := range l.Output {
			values *= int64(n)
		}
		bytes += 2 * 4 * values
	}
	return bytes
}

// Evaluation returns the bytes that a node needs to evaluate a model: the model file and its
// parameters.
func Evaluation(a *fedavg.Algorithm) int64 { return 2 * sizesOf(a, 1).model }

// Plan holds the factors other than the algorithm that determine a coordinator's memory use.
type Plan struct {
	Updates  int   // maximum number of updates in a round
	File     int64 // size of the model file in bytes, if known; may include frozen tensors
	Variants bool  // whether the job produces compressed variants at the end
}

// Coordinator returns the bytes that the leader needs to run a job.
func Coordinator(a *fedavg.Algorithm, p Plan) int64 {
	// Some models have the nodes send counts in the first round and gradients in the second. These
	// updates differ in size, so use the larger one.
	s, later := sizesOf(a, 1), sizesOf(a, 2)
	s.update = max(s.update, later.update)
	sum, frozen := 2*s.update, max(p.File-s.model, 0)
	// While the coordinator adds up updates, it holds two sums: one for the previous batch of
	// updates and one for the next.
	adding := 2 * sum
	if mechanism.MasksOf(a.Privacy).On {
		// With secure aggregation, the coordinator holds a group's sum in three forms (masked,
		// unmasked and converted to integers), and also the total over all groups.
		adding = 4*sum + s.update
	}
	// Estimate the memory for computing the next model from the sum of the updates. The model takes
	// four forms in turn: the old file, the old model, the new model and the new file. Only two of
	// them are in memory at a time. The coordinator also holds the sum, two copies of the
	// strategy's state, and two copies of the approximate model that nodes train from (see package
	// shadow).
	step := sum + 2*s.model + 2*s.state + 3*frozen + robustRuleBytes(a, s, p.Updates)
	var variants int64
	// Building the variants needs the model, a copy to prune, the sorted weight magnitudes, a
	// transposed tensor and the int8 weights.
	if p.Variants {
		variants = s.model * 9 / 2
	}
	return max(adding, step, variants)
}

// robustRuleBytes returns the additional memory that a coordinator needs if it combines the nodes'
// individual updates, as a robust aggregation rule does. It returns 0 if only their sum is needed.
func robustRuleBytes(a *fedavg.Algorithm, s sizes, updates int) (bytes int64) {
	needs := a.Strategy.Needs()
	if !a.Each() {
		return 0
	}
	// The coordinator holds all updates, one additional encoded payload, and the result. The result
	// is in float64, so it is twice the size of an update.
	bytes = int64(updates+1)*s.update + 2*s.update
	// Tiles are decoded to floats, and rounded to one grid. A Byzantine node can also widen their sum
	// from 8 to 24 bytes per value.
	if a.Rule != nil && a.Tiles(2) {
		bytes += 2*int64(updates)*s.trained + 4*s.update
	}
	// The updates are combined one block of values at a time. Add 2 MiB for the buffer that holds
	// the current block of every update.
	bytes += 2 << 20
	if needs.Each {
		bytes += int64(updates) * s.trained
	}
	// Some algorithms, such as FLTrust, also train a model on the coordinator.
	if needs.Public || a.Trusts() {
		bytes += trainingBytes(a, s) + s.update
	}
	// Bucketing averages the updates in small groups first, and stores each group's mean.
	if b, ok := a.Rule.(fedavg.Bucketing); ok {
		bytes += int64(updates/max(b.Size, 1)+1) * s.update
	}
	// Some robust aggregation rules keep the previous round's result, in float64.
	if a.Rule != nil && a.Rule.Needs().Memory {
		bytes += 2 * s.update
	}
	return bytes
}
