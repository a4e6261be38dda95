// Package capability checks that the parts of a job are compatible. A job has four main parts: a
// model family, a protection (its differential privacy mechanism, if any), a strategy, and an
// encoding of updates (masked or not). Each part offers a set of traits, such as per-example
// gradients. These four parts and the job's other settings can also need traits. Check compares
// needs with offers and describes any conflict:
//
//	err := capability.Check(
//		capability.Part{Role: capability.Family, Name: "an external model", Offers: capability.Gradients},
//		capability.Part{Key: "prune", Needs: capability.Native})
//	// prune needs a model that choir runs and trains natively, which an external model …
//
// docs/reference/combinations.md is generated from the results of Check.
package capability

import (
	"cmp"
	"fmt"

	"choir.example/internal/config/setting"
)

// Role is one of the four kinds of part that make up a job. A job has exactly one part for each
// role.
type Role int

// The roles. An ordinary setting has the zero Role.
const (
	Family Role = iota + 1
	Protection
	Strategy
	Encoding
)

// Traits is a set of capabilities that parts need or offer.
type Traits uint32

// The individual traits. The traits table below describes each one and names the role that offers
// it.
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
	{Gradients, Family, "parameters trained by gradient descent"},
	{Deltas, Family, "parameter deltas as the updates of every round"},
	{Native, Family, "a model that choir runs and trains natively"},
	{LocalSteps, Family, "local training steps of a neural network"},
	{Compression, Family, "weights that choir can quantise, prune and distil"},
	{ExampleGradients, Family, "per-example gradients"},
	{Trainer, Family, "an external trainer with its own examples and tensors"},
	{Evaluations, Protection, "evaluation on the nodes"},
	{ExactMetrics, Protection, "a node's exact loss or label counts"},
	{Histograms, Protection, "exact histograms of a node's numeric columns"},
	{Epochs, Protection, "training in epochs and batches"},
	{Rounds, Strategy, "synchronous rounds"},
	{NoMemory, Strategy, "updates that do not depend on state kept by a node"},
	{Clipping, Strategy, "updates that can be clipped"},
	{SingleUpdates, Encoding, "access to each node's individual update"},
	{SingleReports, Encoding, "access to each node's individual report on its rows"},
	{OwnLengths, Encoding, "updates whose length depends on a node's rows"},
	{OwnSteps, Protection, "local training steps and rounding on each node"},
	{OneGradient, Strategy, "updates that are plain gradients, weighted by examples"},
	{Rereading, Protection, "rows that can be reused indefinitely"},
	{Learning, Family, "a trainable model"},
}

// Part describes a job's model family, protection, strategy or encoding, or one of its other
// settings.
type Part struct {
	Role   Role
	Key    string // key in the job file, such as robust.rule
	Name   string // name in errors, such as "robust rule median"; defaults to Key
	Needs  Traits
	Offers Traits
	// Instead is the alternative that errors suggest, such as "use recommend: neural". If it is
	// empty, they suggest removing the key.
	Instead  string
	Protocol uint32 // oldest protocol version that supports the part; 0 means all versions
	Rounds   uint64 // maximum number of useful training rounds; 0 means no limit
	// A family may set a default round limit, UsualRounds, for jobs that do not set rounds. Such a
	// job stops early after Patience rounds without improvement.
	UsualRounds uint64
	Patience    uint32
	// Inputs is set for a family that supports only one input encoding. It is the default for jobs
	// that do not set inputs.
	Inputs string
	Sparse bool // the family's vectors are mostly zeros, and are sent sparsely unless masked
	// FixedGroups is true for a model family whose updates barely change between rounds. If a node
	// missed a round, the difference between two sums would reveal its update. Masked groups must
	// therefore keep the same members.
	FixedGroups bool
	// Recounts is true for a model family that mostly trains by gradient descent, but also has
	// rounds in which nodes send counts. The function family.Recounts identifies those rounds.
	Recounts bool
}

// Has reports whether the part offers all the traits in t.
func (p Part) Has(t Traits) bool { return p.Offers&t == t }

// Setting returns the part for a key of a job file. The second argument tells whether the job sets
// the key; if it does not, the part needs no traits.
func Setting(key string, set bool, needs Traits) Part {
	if !set {
		needs = 0
	}
	return Part{Key: key, Needs: needs}
}

// Or returns a copy of the part with the given text in its Instead field, the alternative that
// errors suggest.
func (p Part) Or(instead string) Part {
	p.Instead = instead
	return p
}

// ConflictError reports that Part needs a trait that Other does not offer.
type ConflictError struct {
	Part, Other Part
	Missing     string // description of the missing trait
}

func (r *ConflictError) Error() string {
	return fmt.Sprintf("%s needs %s, which %s does not offer; %s, or %s",
		cmp.Or(r.Part.Name, r.Part.Key), r.Missing, r.Other.Name, r.Part.alternative(), r.Other.alternative())
}

// Check returns an error if one part needs a trait that another part should offer but does not. It
// reports the first such need, as a ConflictError wrapped in a setting.Error for the key of the
// part that has the need. Each trait is offered by one role. If none of the given parts has that
// role, the need is not checked.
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

func (p Part) alternative() string { return cmp.Or(p.Instead, "remove "+p.Key) }
