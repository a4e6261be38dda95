// Package footprint estimates the memory that a job's model takes at its peak, on a node and on a
// coordinator. Both decline a job by these figures before they allocate. Each estimate lists the
// copies that exist together in each phase, and returns the largest phase, in bytes.
//
// It leaves out the program itself, a node's rows, and a trainer's process. The agreed state never
// reads it.
package footprint

import (
	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
)

// sizes are the bytes of one copy, at four bytes a value.
type sizes struct {
	model   int64
	trained int64 // the part of the model that learns by gradients
	update  int64 // the vectors of an update
	state   int64 // what the server keeps from round to round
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

// Node is what a node needs for a training round, counted from 1.
func Node(a *fedavg.Algorithm, round uint64) int64 {
	s := sizesOf(a, round)
	sending := 2 * s.update  // integers and payload; then payload and envelope
	if s.trained < s.model { // only a delta takes the place of its model
		sending += s.model
	}
	if mechanism.MasksOf(a.Privacy).On { // the held update, and a payload in a wider ring
		sending += 3 * s.update
	}
	return max(2*s.model, trainingBytes(a, s), sending) // first the file and its parameters
}

// trainingBytes is what a client holds.
func trainingBytes(a *fedavg.Algorithm, s sizes) int64 {
	needs, native := a.Strategy.Needs(), hasTrait(a, capability.Native)
	// A further vector has its integers. Memory is read, changed, encoded and sealed.
	copies := 2*needs.Vectors + 5*needs.Memory
	bytes, frozen := s.model, 4*int64(a.Network.Frozen())
	switch {
	case native && s.trained > 0: // the trained parameters and their gradient
		copies += 2 + optimiserState(a)
		bytes += activationBytes(a)
		if frozen > 0 { // the trainer's copies are those of the whole network, beside two vectors
			bytes += int64(2+optimiserState(a))*frozen + 2*s.trained
		}
	case copies+needs.Scalars > 0: // a trainer's parameters, and the correction of its gradients
		copies += 2
	}
	if a.Privacy.Protect != "" { // one unit's gradient, the sum in float64, noise in int64, integers
		copies, bytes = copies+6, bytes+3*frozen
	}
	if needs.Shared > 0 { // the server's state and its file
		bytes += 2 * s.state
	}
	return bytes + int64(copies)*s.trained
}

// optimiserState is the number of values that an optimiser keeps for each parameter.
func optimiserState(a *fedavg.Algorithm) int {
	if _, gd := a.Strategy.(fedavg.FedSGD); gd { // it sums the gradients of batches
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

// activationBytes are the outputs of all layers for a batch, and their gradients. The batch itself
// counts if it has images, which are large.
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

// Evaluation is what a node needs to measure a model: its file and its parameters.
func Evaluation(a *fedavg.Algorithm) int64 { return 2 * sizesOf(a, 1).model }

// Plan is what a coordinator's memory depends on beside the algorithm.
type Plan struct {
	Updates  int   // in a round, at most
	File     int64 // bytes of a model's file, if they are known; it may have frozen tensors
	Variants bool  // whether the job ends with compressed variants
}

// Coordinator is what a coordinator needs to lead a job.
func Coordinator(a *fedavg.Algorithm, p Plan) int64 {
	// A model that counts in its first round may learn by gradients in its second.
	s, later := sizesOf(a, 1), sizesOf(a, 2)
	s.update = max(s.update, later.update)
	sum, frozen := 2*s.update, max(p.File-s.model, 0)
	adding := 2 * sum // that of the last batch, and the next one
	if mechanism.MasksOf(a.Privacy).On {
		adding = 4*sum + s.update // a group's sum with and without masks, as integers, and the total
	}
	// Beside the sum are a file and its model, then two models, then a model and its file. The
	// shadow and the state go the same way.
	step := sum + 2*s.model + 2*s.state + 3*frozen + robustRuleBytes(a, s, p.Updates)
	var variants int64
	if p.Variants { // the model, a copy to prune, sorted magnitudes, a transposed tensor, int8
		variants = s.model * 9 / 2
	}
	return max(adding, step, variants)
}

// robustRuleBytes is what the step takes more if it is not a plain mean.
func robustRuleBytes(a *fedavg.Algorithm, s sizes, updates int) (bytes int64) {
	needs := a.Strategy.Needs()
	if !a.Each() {
		return 0
	}
	bytes = int64(updates+1)*s.update + 2*s.update // each update, one payload, the float64 result
	bytes += 2 << 20                               // blocks of all updates, side by side
	if needs.Each {
		bytes += int64(updates) * s.trained
	}
	if needs.Public || a.Trusts() { // the coordinator trains, too
		bytes += trainingBytes(a, s) + s.update
	}
	if b, ok := a.Rule.(fedavg.Bucketing); ok { // the mean of each bucket
		bytes += int64(updates/max(b.Size, 1)+1) * s.update
	}
	if a.Rule != nil && a.Rule.Needs().Memory { // the last result in float64
		bytes += 2 * s.update
	}
	return bytes
}
