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

// Declared is what a job's family and protection declare. It follows from a specification of any
// version without compiling a model, so the rules of the agreed state may use it.
// Methods that take a specification want the one that it was read from.
//
// The public method state.Job.Declared returns it, so its exported names are permanent.
type Declared struct {
	Family     capability.Part
	Protection protection
	Privacy    fedavg.Privacy // only Protect and Window are set
	Terms      string         // the privacy settings as the job's terms state them
	// number of nodes with examples from which the sum of their evaluations is published
	LeastEvaluated int64
	// whether the gates compare variants on the nodes' rows, or on synthetic ones; neither if the
	// job has public validation rows
	NodesEvaluate, Synthetic bool
	Masks                    mechanism.Masks
	// whether each set of nodes whose masked sum was unmasked must stay together for the whole job
	FixedGroups bool
	// whether each attempt spends privacy budget, even if it fails
	PaysAttempts bool
	Settings     string // for trainers, as JSON; empty if there are none
	Query        bool   // the job asks a question, and trains nothing

	deterministic bool   // a node's gradients follow from the model and its rows alone
	period        uint64 // training rounds of each run of a recurring job
	began         uint64 // see Since
}

// Since returns the declaration for a run whose rounds count from a number.
func (d Declared) Since(began uint64) Declared {
	d.began = began
	return d
}

// protection is the plain data of a mechanism.Kind. The agreed state holds no functions, so that
// states can be compared.
type protection struct {
	Part         capability.Part
	Noise, Start string
}

func protectionOf(p fedavg.Privacy) protection {
	k := mechanism.Of(p)
	return protection{k.Part, k.Noise, k.Start}
}

// Declare reads a specification. What it cannot read counts as a network without protection.
// It parses JSON, so use state.Job.Declared or Job.Declared where you have one of them.
func Declare(spec *choirv1.JobSpec) Declared {
	var sections struct {
		Architecture, Privacy, Settings json.RawMessage
		Recommend                       string
		Strategy                        struct{ Name string }
		Local                           struct{ Optimiser struct{ Kind string } }
	}
	var a model.Architecture
	var privacy mechanism.Privacy
	_ = json.Unmarshal(spec.GetAlgorithm(), &sections) // Parse refuses what is malformed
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

// familyOf returns what a family offers in a job. An imported model has weights that choir knows.
func familyOf(spec *choirv1.JobSpec, f model.Family) capability.Part {
	p := family.Part(f)
	if spec.GetImported() {
		p.Offers |= capability.Compression
	}
	return p
}

// Repeats reports whether nodes would send the same numbers if a round were done again
// under another number. Two masked sums of such a round reveal a node that is missing from one.
func (d Declared) Repeats(kind choirv1.RoundKind, round uint64) bool {
	return d.deterministic || d.sendsNoGradients(kind, round)
}

// sendsNoGradients reports whether nodes send statistics, counts or evaluations, and no gradients.
func (d Declared) sendsNoGradients(kind choirv1.RoundKind, round uint64) bool {
	return kind != choirv1.RoundKind_ROUND_KIND_TRAIN || !d.Family.Has(capability.Gradients) ||
		d.Family.Recounts && family.Recounts(family.RoundInRun(round, d.began), d.period)
}

// Guarded reports whether the job is masked or private.
func (d Declared) Guarded() bool { return d.Masks.On || d.Privacy.Protects() }

// NeedsSets reports whether the job's figures may only be summed over fixed sets of nodes. A
// private job has no evaluations, and pays for each of its statistics.
func (d Declared) NeedsSets() bool { return d.Masks.On && !d.Privacy.Protects() }

// WholeGroups reports whether each group of a round is one of the job's fixed sets, if it has
// any. Otherwise the sets lie within the groups, and only the evaluations are summed over them.
func (d Declared) WholeGroups(kind choirv1.RoundKind, round uint64) bool {
	return d.FixedGroups || d.sendsNoGradients(kind, round)
}

// Check refuses the first setting that needs what the family or the protection does not offer.
func (d Declared) Check(settings ...capability.Part) error {
	d.Protection.Part.Needs = 0 // only a compiled model can meet them
	return capability.Check(append(settings, d.Family, d.Protection.Part)...)
}

// WithoutSchema is a model that is released although no schema describes its inputs.
var WithoutSchema = capability.Part{Key: "schema", Name: "a release without a schema",
	Needs: capability.Trainer, Instead: "name a schema"}

// Evaluated returns the settings that depend on evaluations. Apply refuses by them, so their needs
// must never change.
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
