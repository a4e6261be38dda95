// Package capability checks that the parts of a job are compatible. A job has four main parts:
//
//   - a model family
//   - a protection, which is the job's differential privacy mechanism, if any
//   - a strategy
//   - an encoding of updates, masked or not
//
// Each part offers a set of capabilities (Traits), such as per-example gradients. A part, or any
// other setting of the job, can also need capabilities. Check returns an error if a needed
// capability is not offered:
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

// Role identifies one of the four main parts of a job: its model family, its differential privacy
// mechanism (Protection), its strategy or its encoding of updates. A job has exactly one part for
// each role.
type Role int

// These are the roles of a job's four main parts. A Part that describes any other setting has the
// zero Role.
const (
	Family Role = iota + 1
	Protection
	Strategy
	Encoding
)

// Traits is a set of capabilities, such as per-example gradients. One part of a job can need a
// capability that another part must offer.
type Traits uint32

// These are the individual capabilities. The variable `traits` describes each one, and names the
// part of a job that must offer it.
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

// Part lists the capabilities that one component of a job needs and offers. The component is the
// job's model family, differential privacy mechanism, strategy or update encoding, or any other
// setting.
type Part struct {
	Role   Role
	Key    string // key in the job file, such as robust.rule
	Name   string // name in errors, such as "robust rule median"; defaults to Key
	Needs  Traits
	Offers Traits
	// Instead is the fix that error messages suggest if this part conflicts with another, such as
	// "use recommend: neural". If it is empty, they suggest removing the key from the job file.
	Instead string
	Rounds  uint64 // maximum number of useful training rounds; 0 means no limit
	// DefaultRounds is a model family's default limit on the number of rounds, if it has one. It
	// applies to jobs without a `rounds` setting. Such a job stops early after `Patience` rounds
	// without improvement.
	DefaultRounds uint64
	Patience      uint32
	// Inputs is set if a model family supports only one way of encoding columns as model inputs. It
	// names that encoding, which becomes the default for the job's `inputs` setting.
	Inputs string
	// Sparse is true if a model family's updates are mostly zeros. They are then sent in a sparse
	// format, unless the job uses secure aggregation.
	Sparse bool
	// FixedGroups is true if a model family requires secure aggregation groups to keep the same
	// members in every round. This is needed if a node's update barely changes between rounds. If
	// the node missed a round, subtracting its group's sums of two rounds would reveal that update.
	FixedGroups bool
	// Recounts is true for a model family whose nodes send counts instead of gradients in some
	// rounds. The function family.Recounts identifies those rounds.
	Recounts bool
	// UsesLog is true for a model family that is trained and evaluated on a node's log of purchases
	// or events instead of feature vectors; see schemas.Problem.UsesLog.
	UsesLog bool
}

// Has reports whether the part offers all the traits in t.
func (p Part) Has(t Traits) bool { return p.Offers&t == t }

// Setting returns a Part for one setting of a job file, with the capabilities that the setting
// needs. `set` says whether the job uses the setting. If it is false, the Part needs nothing.
func Setting(key string, set bool, needs Traits) Part {
	if !set {
		needs = 0
	}
	return Part{Key: key, Needs: needs}
}

// Or returns a copy of p that suggests a fix, `instead`. The fix appears in the error message if p
// conflicts with another part of the job.
func (p Part) Or(instead string) Part {
	p.Instead = instead
	return p
}

// ConflictError reports that two parts of a job are incompatible: Part needs a capability that
// Other does not offer.
type ConflictError struct {
	Part, Other Part
	Missing     string // description of the missing capability
}

func (r *ConflictError) Error() string {
	return fmt.Sprintf("%s needs %s, which %s does not offer; %s, or %s",
		cmp.Or(r.Part.Name, r.Part.Key), r.Missing, r.Other.Name, r.Part.alternative(), r.Other.alternative())
}

// Check returns an error if one part of a job needs a capability that another part does not offer.
// Each capability must be offered by the part with a particular Role, such as the model family. If
// the arguments include no part with that Role, the capability is not checked.
//
// Check reports only the first conflict, as a ConflictError wrapped in a setting.Error. The
// setting.Error names the setting that needs the capability.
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
