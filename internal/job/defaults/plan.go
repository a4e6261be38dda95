package defaults

import (
	"cmp"
	"reflect"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/capability"
	"choir.example/internal/family"
	"choir.example/internal/job/stopping"
	"choir.example/internal/mechanism"
	"choir.example/internal/setting"
	"choir.example/model"
	"choir.example/model/data"
)

// FixedRounds is the length of a training that neither names its rounds nor stops by itself.
const FixedRounds = 20

// Rounds is FixedRounds, unless the protection has a length of its own.
func Rounds(p fedavg.Privacy) uint64 {
	return cmp.Or(mechanism.Of(p).Part.UsualRounds, FixedRounds)
}

// runsOfJob is how many runs of a recurring private job have the rounds of one that runs once. Each
// starts from the last release, and many read the same row, so short ones need less noise.
const runsOfJob = 10

// usualMinGain is the default of stop_early.min_gain in millionths.
const usualMinGain = 1000

// The values of the key release.
const (
	ReleaseLast = "last"
	ReleaseBest = "best"
)

// Plan is what jobs and experiments have in common. Zero stands for a key that a file leaves out.
type Plan struct {
	fedavg.Settings
	Rounds  uint64
	Stop    stopping.Rule
	Release string
	Recurs  bool // the job trains again and again
	// settings of the release that the job starts from; nil if it starts with a new model
	Start *fedavg.Settings
}

// Apply reports whether the settings name none of architecture, local and strategy.
func Apply(s *fedavg.Settings) bool {
	return Unnamed(s.Architecture) &&
		reflect.ValueOf(s.Local).IsZero() && reflect.ValueOf(s.Strategy).IsZero()
}

// Unnamed reports whether an architecture says nothing, or only which layers are frozen.
func Unnamed(a model.Architecture) bool {
	a.Frozen = nil
	return reflect.DeepEqual(a, model.Architecture{})
}

// Complete fills in what a plan leaves out. schema is nil if examples are not rows.
func (p Plan) Complete(schema *data.Schema) Plan {
	if schema != nil && p.Start != nil && isImported(p.Start) {
		return p.completeImported(schema)
	}
	if schema == nil || !Apply(&p.Settings) || p.Start == nil && p.Architecture.Frozen != nil {
		return p.CompleteAsBefore(schema)
	}
	if p.Start == nil {
		j := For(schema, p.Settings)
		p.Settings = j.Settings
		return p.withLength(j.Rounds, j.Patience)
	}
	p.inherit()
	p.hideRows()
	j := For(schema, p.Settings)
	if family.Part(p.Family(p.Architecture)).Has(capability.Gradients | capability.Native) {
		p.Local, p.Strategy, p.Compression = j.Local, j.Strategy, j.Compression
	}
	return p.withLength(j.Rounds, j.Patience)
}

// inherit takes from the release that the job starts from all that shapes the model, unless the
// plan names it.
func (p *Plan) inherit() {
	if p.Start == nil {
		return
	}
	p.Inputs = cmp.Or(p.Inputs, p.Start.Inputs)
	if !Unnamed(p.Architecture) {
		return
	}
	p.Architecture, p.Running = refrozen(p.Start.Architecture, p.Architecture.Frozen), p.Start.Running
	own, theirs := reflect.ValueOf(&p.Head).Elem(), reflect.ValueOf(p.Start.Head)
	for i := range own.NumField() {
		if own.Field(i).IsZero() {
			own.Field(i).Set(theirs.Field(i))
		}
	}
}

// refrozen returns an architecture in which patterns say what is frozen, unless they are nil. Scale
// layers keep their mark, because those of an imported model hold the units of inputs and label.
func refrozen(a model.Architecture, patterns []string) model.Architecture {
	if patterns == nil {
		return a
	}
	a.Frozen, a.Layers = patterns, slices.Clone(a.Layers)
	for i, l := range a.Layers {
		a.Layers[i].Frozen = isFrozenScale(l)
	}
	return a
}

func isFrozenScale(l model.LayerSpec) bool { return l.Frozen && l.Kind == "scale" }

// maskedLeafRows is the default of leaf_rows for masked trees, and LightGBM's for all.
const maskedLeafRows = 20

// hideRows keeps masked trees from growing leaves whose sums are those of a few rows.
func (p *Plan) hideRows() {
	if a := &p.Architecture; a.Name == model.TreesName && mechanism.MasksOf(p.Privacy).On {
		a.LeafRows = cmp.Or(a.LeafRows, maskedLeafRows)
	}
}

// CompleteAsBefore is Complete with the defaults of protocol 2, which older nodes can train.
func (p Plan) CompleteAsBefore(schema *data.Schema) Plan {
	p.inherit()
	p.hideRows()
	if schema != nil && reflect.DeepEqual(p.Architecture, model.Architecture{}) {
		p.Architecture = usualFor(schema, p.Privacy)
	}
	return p.withLength(Rounds(p.Privacy), 0)
}

// withLength decides how long a plan without rounds trains. A family's own length comes first.
func (p Plan) withLength(bound uint64, patience uint32) Plan {
	if p.Rounds > 0 {
		return p
	}
	f := family.Part(p.Family(p.Architecture))
	// Stopping early needs evaluations. Without them a refusal would name a key that nobody set.
	if f.UsualRounds > 0 && mechanism.Of(p.Privacy).Part.Has(capability.Evaluations) {
		bound, patience = f.UsualRounds, f.Patience
	}
	switch {
	case f.Rounds > 0 && f.Rounds < bound:
		bound, patience = f.Rounds, 0
	case p.Recurs && !mechanism.Of(p.Privacy).Part.Has(capability.Rereading):
		bound = Rounds(p.Privacy) / runsOfJob
	case p.Recurs && f.Has(capability.Gradients) && !f.Has(capability.Deltas):
		// its tallies come at fixed distances, so runs must be equally long
		bound, patience = FixedRounds, 0
	}
	p.Rounds = bound
	if patience == 0 {
		return p
	}
	p.Stop = stopping.Rule{Patience: cmp.Or(p.Stop.Patience, patience),
		MinGain: cmp.Or(p.Stop.MinGain, usualMinGain)}
	// No rule protects evaluations, so a Byzantine node could make the first round look best.
	if cmp.Or(p.Robust.Rule, "mean") == "mean" {
		p.Release = cmp.Or(p.Release, ReleaseBest)
	}
	return p
}

// MinGain returns the key stop_early.min_gain in millionths.
func MinGain(share float64) (uint32, error) {
	if share != 0 && !(share >= 1e-6 && share <= 1) {
		return 0, setting.Errorf("stop_early.min_gain", " is %v, want a share from 1e-06 to 1, or 0",
			share)
	}
	return uint32(share*1e6 + .5), nil
}
