package jobspec

import (
	"encoding/json"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/protocol/device"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Declared holds the basic properties of a job that follow from its model family and its privacy
// settings. Declare derives them from a job specification of any version without compiling a model,
// so the replicated state machine may use them. Some methods take a specification, which must be
// the one that was passed to Declare.
//
// The public method state.Job.Declared returns this type, so its exported names must not change.
type Declared struct {
	Family     capability.Part
	Protection protection
	// Privacy is a partial copy of the job's privacy settings. Only its `Protect`, `Window` and
	// `Statistics` fields are set.
	Privacy fedavg.Privacy
	Terms   string // the privacy settings as they appear in the job terms
	// LeastEvaluated is the minimum number of nodes that must have evaluated at least one example
	// before the sum of their evaluations is published.
	LeastEvaluated int64
	// These two flags say which rows the quality gates use to compare variants. `NodesEvaluate`
	// selects the nodes' own rows, and `Synthetic` selects synthetic rows. Both are false if the
	// job has public validation rows.
	NodesEvaluate, Synthetic bool
	Masks                    mechanism.Masks
	// FixedGroups is true if the job's secure aggregation groups must keep their members. Once a
	// group's sum has been unmasked, the same nodes must be summed together for the rest of the
	// job.
	FixedGroups bool
	// Differences is true if the job decides by the differences between models; see package
	// difference.
	Differences bool
	// PaysAttempts is true if every attempt spends privacy budget, even one that fails.
	PaysAttempts bool
	Settings     string // settings for external trainers, as JSON; empty if there are none
	Code         string // digest of the trainer's code; empty if the job names none
	Query        bool   // the job is a query and trains no model
	Devices      bool   // the job's nodes are devices
	// BoundedCounts is true if each device's counts are bounded; see fedavg.Settings.
	BoundedCounts bool

	// deterministic is true if a node's gradients depend only on the model and the node's rows,
	// without any randomness.
	deterministic bool
	period        uint64 // number of training rounds in each run of a recurring job
	// `began` is the number of the last round before the current run. The method Declared.Since
	// sets it.
	began uint64
}

// Since returns a copy of d for one run of a recurring job. `began` is the number of the last round
// before that run. The copy uses this number to recognise the run's first round.
func (d Declared) Since(began uint64) Declared {
	d.began = began
	return d
}

// protection describes a job's differential privacy mechanism. It is a copy of mechanism.Kind
// without the fields of function type. They are omitted because replicated states must be
// comparable, and Go cannot compare functions.
type protection struct {
	Part         capability.Part
	Noise, Start string
}

func protectionOf(p fedavg.Privacy) protection {
	k := mechanism.Of(p)
	return protection{k.Part, k.Noise, k.Start}
}

// Declare derives a job's basic properties from its specification. If it cannot parse the settings,
// it assumes a neural network without privacy protection. It parses JSON on every call, so prefer
// the cached state.Job.Declared or Job.Declared where available.
func Declare(spec *choirv1.JobSpec) Declared {
	var sections struct {
		Architecture, Privacy, Settings json.RawMessage
		Recommend, Population           string
		Strategy                        struct{ Name string }
		Local                           struct{ Optimiser struct{ Kind string } }
		BoundedCounts                   bool             `json:"bounded_counts"`
		Code                            trainercode.Spec `json:"trainer_code"`
	}
	var a model.Architecture
	var privacy mechanism.Privacy
	// Errors are ignored here, because Parse is responsible for rejecting malformed settings.
	_ = json.Unmarshal(spec.GetAlgorithm(), &sections)
	if json.Unmarshal(sections.Architecture, &a) != nil {
		a = model.Architecture{}
	}
	_ = json.Unmarshal(sections.Privacy, &privacy)
	p := fedavg.Privacy{Protect: privacy.Protect, Window: privacy.Window,
		Statistics: privacy.Statistics}
	unvalidated := len(spec.GetValidation()) == 0
	d := Declared{Family: familyOf(spec, model.Head{Recommend: sections.Recommend}.Family(a)),
		Protection: protectionOf(p), Privacy: p, Terms: mechanism.None,
		LeastEvaluated: int64(spec.GetMinimumCohort()), NodesEvaluate: unvalidated}
	d.Masks, d.period = mechanism.MasksOf(privacy), spec.GetEveryRounds()
	d.Settings, d.Query = string(sections.Settings), IsQuery(spec)
	d.Code = sections.Code.Files.Digest()
	d.Devices = sections.Population == device.Population
	d.BoundedCounts = d.Devices && sections.BoundedCounts
	d.FixedGroups = d.Masks.On && d.Family.FixedGroups
	d.deterministic = !p.Protects() &&
		(sections.Strategy.Name == "fedsgd" || sections.Local.Optimiser.Kind == "gd")
	if p.Protects() {
		d.Terms, d.LeastEvaluated = string(sections.Privacy), math.MaxInt64
		d.NodesEvaluate, d.Synthetic, d.PaysAttempts = false, unvalidated, true
	}
	d.Differences = spec.GetDifferences() && d.trainsMaskedNetwork()
	return d
}

// familyOf returns the capabilities that model family f has in the given job. If the job's model is
// imported, they include compression, because choir has access to the model's weights.
func familyOf(spec *choirv1.JobSpec, f model.Family) capability.Part {
	p := family.Part(f)
	if spec.GetImported() {
		p.Offers |= capability.Compression
	}
	return p
}

// Repeats reports whether nodes would send the same values again if a round were repeated under a
// different round number. Such a repetition is dangerous for secure aggregation. If one node took
// part in the original round but not in the repetition, or vice versa, subtracting the two sums
// would reveal its update.
func (d Declared) Repeats(kind choirv1.RoundKind, round uint64) bool {
	return d.deterministic || d.sendsNoGradients(kind, round)
}

// sendsNoGradients reports whether nodes send statistics, counts or evaluations in the round,
// rather than gradients.
func (d Declared) sendsNoGradients(kind choirv1.RoundKind, round uint64) bool {
	return kind != choirv1.RoundKind_ROUND_KIND_TRAIN || !d.Family.Has(capability.Gradients) ||
		d.Family.Recounts && family.Recounts(family.RoundInRun(round, d.began), d.period)
}

// Guarded reports whether the job uses secure aggregation or differential privacy.
func (d Declared) Guarded() bool { return d.Masks.On || d.Privacy.Protects() }

// NeedsSets reports whether the job's evaluations and column statistics may only be summed over
// fixed sets of nodes. This is true for masked jobs without differential privacy. A private job
// needs no fixed sets, because it has no evaluations and spends privacy budget on every statistic
// that it computes. Devices cannot form sets, so they add each row to only one such sum.
func (d Declared) NeedsSets() bool { return d.Masks.On && !d.Privacy.Protects() && !d.Devices }

// WholeGroups reports whether each secure aggregation group in the given round must consist of
// exactly one fixed set of nodes. If the result is false, a group may contain several fixed sets.
// Its updates are then summed together, but its evaluations are still summed per set. WholeGroups
// applies only to masked jobs that have fixed sets.
func (d Declared) WholeGroups(kind choirv1.RoundKind, round uint64) bool {
	return d.FixedGroups || d.sendsNoGradients(kind, round) && !d.sumsDifferences(kind)
}

// Check verifies that the job's model family and privacy protection support the given settings. It
// returns an error for the first unsupported setting.
func (d Declared) Check(settings ...capability.Part) error {
	// Skip the privacy mechanism's own requirements. Checking them needs a compiled model, which is
	// not available here.
	d.Protection.Part.Needs = 0
	return capability.Check(append(settings, d.Family, d.Protection.Part)...)
}

// WithoutSchema represents the requirement for releasing a model that has no schema: the model must
// have an external trainer. Pass it to Declared.Check.
var WithoutSchema = capability.Part{Key: "schema", Name: "a release without a schema",
	Needs: capability.Trainer, Instead: "set schema to a schema file"}

// Evaluated returns the capabilities that a job needs for its settings that evaluate models, such
// as `canary` and `stop_early`. Pass the result to Check.
//
// The result for a given job must be the same in all versions of choir. Coordinators use it to
// accept or reject jobs when they replay the Raft log.
func (d Declared) Evaluated(spec *choirv1.JobSpec) []capability.Part {
	best := capability.Setting("release", ReleasesBest(spec), capability.Evaluations)
	best.Name = "release: best"
	return []capability.Part{
		capability.Setting("canary", spec.CanaryPercent > 0, capability.Evaluations),
		capability.Setting("stop_early", spec.Patience > 0, capability.Evaluations),
		best,
		capability.Setting("every", spec.EveryMs > 0 && d.Privacy.Window == 0, capability.Rereading).
			Or("add a window, such as window: 30d; or remove every"),
	}
}
