package jobspec

import (
	"encoding/json"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Declared holds the properties that a job's model family and privacy protection declare. It can be
// derived from a specification of any version without compiling a model, so the replicated state
// machine may use it. Some methods take a specification, which must be the one that was passed to
// Declare.
//
// The public method state.Job.Declared returns this type, so its exported names must not change.
type Declared struct {
	Family     capability.Part
	Protection protection
	Privacy    fedavg.Privacy // only Protect and Window are set
	Terms      string         // the privacy settings as they appear in the job terms
	// LeastEvaluated is the minimum number of nodes that must have evaluated at least one example
	// before the sum of their evaluations is published.
	LeastEvaluated int64
	// NodesEvaluate is true if the quality gates compare variants on the nodes' rows, and Synthetic
	// is true if they use synthetic rows. Both are false if the job has public validation rows.
	NodesEvaluate, Synthetic bool
	Masks                    mechanism.Masks
	// FixedGroups is true if a set of nodes whose sum has been unmasked must stay together for the
	// rest of the job.
	FixedGroups bool
	// PaysAttempts is true if every attempt spends privacy budget, even one that fails.
	PaysAttempts bool
	Settings     string // settings for external trainers, as JSON; empty if there are none
	Query        bool   // the job is a query and trains no model

	deterministic bool   // a node's gradients depend only on the model and its rows
	period        uint64 // number of training rounds in each run of a recurring job
	began         uint64 // see Since
}

// Since returns a copy of the declaration for a run that starts after round number began.
func (d Declared) Since(began uint64) Declared {
	d.began = began
	return d
}

// protection holds the data fields of a mechanism.Kind. The replicated state must not contain
// functions, so that states can be compared.
type protection struct {
	Part         capability.Part
	Noise, Start string
}

func protectionOf(p fedavg.Privacy) protection {
	k := mechanism.Of(p)
	return protection{k.Part, k.Noise, k.Start}
}

// Declare derives the declaration from a specification. Settings that it cannot parse are treated
// as a network without protection. It parses JSON, so prefer the cached state.Job.Declared or
// Job.Declared where available.
func Declare(spec *choirv1.JobSpec) Declared {
	var sections struct {
		Architecture, Privacy, Settings json.RawMessage
		Recommend                       string
		Strategy                        struct{ Name string }
		Local                           struct{ Optimiser struct{ Kind string } }
	}
	var a model.Architecture
	var privacy mechanism.Privacy
	_ = json.Unmarshal(spec.GetAlgorithm(), &sections) // Parse rejects malformed settings
	if json.Unmarshal(sections.Architecture, &a) != nil {
		a = model.Architecture{}
	}
	_ = json.Unmarshal(sections.Privacy, &privacy)
	p := fedavg.Privacy{Protect: privacy.Protect, Window: privacy.Window}
	unvalidated := len(spec.GetValidation()) == 0
	d := Declared{Family: familyOf(spec, model.Head{Recommend: sections.Recommend}.Family(a)),
		Protection: protectionOf(p), Privacy: p, Terms: mechanism.None,
		LeastEvaluated: int64(spec.GetMinimumCohort()), NodesEvaluate: unvalidated}
	d.Masks, d.period = mechanism.MasksOf(privacy), spec.GetEveryRounds()
	d.Settings, d.Query = string(sections.Settings), IsQuery(spec)
	d.FixedGroups = d.Masks.On && d.Family.FixedGroups
	d.deterministic = !p.Protects() &&
		(sections.Strategy.Name == "fedsgd" || sections.Local.Optimiser.Kind == "gd")
	if p.Protects() {
		d.Terms, d.LeastEvaluated = string(sections.Privacy), math.MaxInt64
		d.NodesEvaluate, d.Synthetic, d.PaysAttempts = false, unvalidated, true
	}
	return d
}

// familyOf returns the capabilities of a family in a job. An imported model also supports
// compression, because choir has access to its weights.
func familyOf(spec *choirv1.JobSpec, f model.Family) capability.Part {
	p := family.Part(f)
	if spec.GetImported() {
		p.Offers |= capability.Compression
	}
	return p
}

// Repeats reports whether nodes would send the same values if a round were repeated under a
// different round number. Two masked sums of such a round would reveal the update of a node that is
// missing from one of them.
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

// NeedsSets reports whether the job's evaluations and statistics may only be summed over fixed sets
// of nodes. This does not apply to a private job, which has no evaluations and spends privacy
// budget on each of its statistics.
func (d Declared) NeedsSets() bool { return d.Masks.On && !d.Privacy.Protects() }

// WholeGroups reports whether each masking group of a round is exactly one of the job's fixed sets,
// if the job has any. If it returns false, a group may contain several fixed sets, and only the
// evaluations are summed per set.
func (d Declared) WholeGroups(kind choirv1.RoundKind, round uint64) bool {
	return d.FixedGroups || d.sendsNoGradients(kind, round)
}

// Check returns an error for the first setting that requires a capability which the job's model
// family or privacy protection lacks.
func (d Declared) Check(settings ...capability.Part) error {
	// Skip the protection's own requirements, which can be checked only against a compiled model.
	d.Protection.Part.Needs = 0
	return capability.Check(append(settings, d.Family, d.Protection.Part)...)
}

// WithoutSchema is the capability requirement for releasing a model whose inputs have no schema.
var WithoutSchema = capability.Part{Key: "schema", Name: "a release without a schema",
	Needs: capability.Trainer, Instead: "set schema to a schema file"}

// Evaluated returns the capability requirements of the job settings that depend on evaluations,
// such as canary and stop_early. state.Apply rejects jobs based on these requirements, so they must
// never change.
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
