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

// sizes holds the size in bytes of one copy of each object, at four bytes per value.
type sizes struct {
	model   int64
	trained int64 // the parameters that are trained by gradient descent
	update  int64 // the vectors of an update
	state   int64 // the server state that is kept between rounds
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

// Node returns the bytes that a node needs for a training round. Rounds are numbered from 1.
func Node(a *fedavg.Algorithm, round uint64) int64 {
	s := sizesOf(a, round)
	// two copies coexist: quantised update and payload, then payload and envelope
	sending := 2 * s.update
	if s.trained < s.model { // the model stays in memory, unless the update replaces all of it
		sending += s.model
	}
	// Secure aggregation also retains the update, and its payload uses wider integers.
	if mechanism.MasksOf(a.Privacy).On {
		sending += 3 * s.update
	}
	return max(2*s.model, trainingBytes(a, s), sending) // 2*s.model: the file and its parameters
}

// trainingBytes returns the bytes that a client holds during local training.
func trainingBytes(a *fedavg.Algorithm, s sizes) int64 {
	needs, native := a.Strategy.Needs(), hasTrait(a, capability.Native)
	// Each additional vector of the strategy counts twice, as floats and as integers. Each vector
	// of state that the strategy keeps on the node counts five times, because it is copied as it is
	// read, modified, encoded and encrypted.
	copies := 2*needs.Vectors + 5*needs.Memory
	bytes, frozen := s.model, 4*int64(a.Network.Frozen())
	switch {
	case native && s.trained > 0: // the trained parameters and their gradient
		copies += 2 + optimiserState(a)
		bytes += activationBytes(a)
		if frozen > 0 { // the trainer copies the whole network, and keeps two extra vectors
			bytes += int64(2+optimiserState(a))*frozen + 2*s.trained
		}
	case copies+needs.Scalars > 0: // an external trainer's parameters and its gradient correction
		copies += 2
	}
	// DP-SGD also needs the gradient of one row or user, a float64 sum, int64 noise and the integer
	// result.
	if a.Privacy.Protect != "" {
		copies, bytes = copies+6, bytes+3*frozen
	}
	if needs.Shared > 0 { // the server's state and its file
		bytes += 2 * s.state
	}
	return bytes + int64(copies)*s.trained
}

// optimiserState is the number of values that an optimiser keeps for each parameter.
func optimiserState(a *fedavg.Algorithm) int {
	if _, gd := a.Strategy.(fedavg.FedSGD); gd { // FedSGD accumulates the gradients of all batches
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
	// A model may use counts in its first round and gradients in its second, so consider both
	// rounds.
	s, later := sizesOf(a, 1), sizesOf(a, 2)
	s.update = max(s.update, later.update)
	sum, frozen := 2*s.update, max(p.File-s.model, 0)
	adding := 2 * sum // the sums of the previous batch and the next batch
	if mechanism.MasksOf(a.Privacy).On {
		adding = 4*sum + s.update // a group's masked, unmasked and integer sums, and the total
	}
	// The server step holds the sum and two model-sized objects at a time: the old model's file and
	// the old model, then the old and new models, then the new model and its file. The server state
	// and the shadow model (see package shadow) also exist twice.
	step := sum + 2*s.model + 2*s.state + 3*frozen + robustRuleBytes(a, s, p.Updates)
	var variants int64
	// Building the variants needs the model, a copy to prune, the sorted weight magnitudes, a
	// transposed tensor and the int8 weights.
	if p.Variants {
		variants = s.model * 9 / 2
	}
	return max(adding, step, variants)
}

// robustRuleBytes returns the additional bytes that the server step needs if it uses individual
// updates rather than their mean.
func robustRuleBytes(a *fedavg.Algorithm, s sizes, updates int) (bytes int64) {
	needs := a.Strategy.Needs()
	if !a.Each() {
		return 0
	}
	bytes = int64(updates+1)*s.update + 2*s.update // every update, one payload and the float64 result
	bytes += 2 << 20                               // a buffer with one block of every update
	if needs.Each {
		bytes += int64(updates) * s.trained
	}
	if needs.Public || a.Trusts() { // the coordinator also trains
		bytes += trainingBytes(a, s) + s.update
	}
	if b, ok := a.Rule.(fedavg.Bucketing); ok { // the mean of each bucket
		bytes += int64(updates/max(b.Size, 1)+1) * s.update
	}
	if a.Rule != nil && a.Rule.Needs().Memory { // the previous result in float64
		bytes += 2 * s.update
	}
	return bytes
}
