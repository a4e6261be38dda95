// Package capability decides what goes together in a job. A job has one model family, one
// protection, one strategy and one encoding, which offer traits. These four, and the job's other
// settings, need traits. Check compares the two, and words every refusal:
//
//	err := capability.Check(
//		capability.Part{Role: capability.Family, Name: "an external model", Offers: capability.Gradients},
//		capability.Part{Key: "prune", Needs: capability.Native})
//	// prune needs a model that choir runs by itself, which an external model does not offer; …
//
// docs/reference/combinations.md is generated from its answers.
package capability

import (
	"cmp"
	"fmt"

	"choir.example/internal/config/setting"
)

// Role is a place in a job that exactly one part takes.
type Role int

// The roles. A plain setting has none.
const (
	Family Role = iota + 1
	Protection
	Strategy
	Encoding
)

// Traits is a set of things that parts need and offer.
type Traits uint32

// The traits. The table traits says what each one means, and which role offers it.
const (
	Gradients Traits = 1 << iota
	Deltas
	Native
	LocalSteps
	Compression
	ExampleGradients
	Trainer
	Evaluations
	ExactMetrics
	Histograms
	Epochs
	Rounds
	NoMemory
	Clipping
	SingleUpdates
	SingleReports
	OwnLengths
	OwnSteps
	OneGradient
	Rereading
	Learning
	traitsEnd
)

var traits = []struct {
	trait   Traits
	role    Role
	meaning string
}{
	{Gradients, Family, "parameters that learn by gradients"},
	{Deltas, Family, "updates that are changes of parameters in every round"},
	{Native, Family, "a model that choir runs and trains by itself"},
	{LocalSteps, Family, "a network's steps of training on a node"},
	{Compression, Family, "weights that choir can quantise, prune and distil"},
	{ExampleGradients, Family, "the gradient of each single example"},
	{Trainer, Family, "a trainer with examples and tensors of its own"},
	{Evaluations, Protection, "evaluations by nodes"},
	{ExactMetrics, Protection, "a node's exact loss or counts of labels"},
	{Histograms, Protection, "exact histograms of a node's numbers"},
	{Epochs, Protection, "training in epochs and batches"},
	{Rounds, Strategy, "synchronous rounds"},
	{NoMemory, Strategy, "updates that depend on no memory of a node"},
	{Clipping, Strategy, "updates that keep their meaning when clipped"},
	{SingleUpdates, Encoding, "each node's update by itself"},
	{SingleReports, Encoding, "each node's report on its own rows"},
	{OwnLengths, Encoding, "updates whose length depends on a node's rows"},
	{OwnSteps, Protection, "steps that a node takes and rounds by itself"},
	{OneGradient, Strategy, "updates that are plain gradients, weighted by examples"},
	{Rereading, Protection, "rows that can be read again without end"},
	{Learning, Family, "a model that rounds of training can change"},
}

// Part is a family, protection, strategy or encoding, or a setting of a job.
type Part struct {
	Role   Role
	Key    string // in a job's file, such as robust.rule
	Name   string // in refusals, such as "robust rule median"; empty: the key
	Needs  Traits
	Offers Traits
	// what would do in its place, such as "use recommend: neural"; empty: to leave the key out
	Instead  string
	Protocol uint32 // the oldest version that has the part; 0 for all
	Rounds   uint64 // the most training rounds that are of use; 0 for any number
	// A family may bound the rounds of a job that names none, and end it after Patience rounds
	// without improvement.
	UsualRounds uint64
	Patience    uint32
	// of a family that reads only one kind of inputs: those of a job that names none
	Inputs string
	Sparse bool // of a family whose vectors are mostly zeros, and travel without them unless masked
	// of a family whose sums hardly change between rounds, so that the difference of two would show
	// an absent node: masked groups then keep their members
	FixedGroups bool
	// of a family that learns by gradients, except in the rounds that family.Recounts names
	Recounts bool
}

// Has reports whether the part offers the traits.
func (p Part) Has(t Traits) bool { return p.Offers&t == t }

// Setting returns the part for a key of a job's file. It needs nothing unless the key is set.
func Setting(key string, set bool, needs Traits) Part {
	if !set {
		needs = 0
	}
	return Part{Key: key, Needs: needs}
}

// Or returns the part with what would do in its place.
func (p Part) Or(instead string) Part {
	p.Instead = instead
	return p
}

// ConflictError says that a part needs what another does not offer.
type ConflictError struct {
	Part, Other Part
	Missing     string // what the trait means
}

func (r *ConflictError) Error() string {
	return fmt.Sprintf("%s needs %s, which %s does not offer; %s, or %s",
		cmp.Or(r.Part.Name, r.Part.Key), r.Missing, r.Other.Name, r.Part.alternative(), r.Other.alternative())
}

// Check refuses the first part that needs what another does not offer. The error is a
// Refusal within a setting.Error for that part's key. A need is not judged if the role that
// offers it is absent.
func Check(all ...Part) error {
	for _, p := range all {
		for _, t := range traits {
			for _, other := range all {
				if p.Needs&t.trait != 0 && other.Role == t.role && !other.Has(t.trait) {
					return setting.At(p.Key, &ConflictError{p, other, t.meaning})
				}
			}
		}
	}
	return nil
}

func (p Part) alternative() string { return cmp.Or(p.Instead, "leave "+p.Key+" out") }
