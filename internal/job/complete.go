package job

import (
	"cmp"
	"reflect"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// Basis is what a job's defaults depend on besides its keys.
type Basis struct {
	Schema *schemas.Schema // nil if examples are not rows
	// settings of the release that the job starts from; nil if there is none, or it is not known yet
	Start *fedavg.Settings
	// line of each key that the job's file names, so that a key that it sets to 0 stays 0; may be nil
	Lines map[string]int
	// choose the defaults of protocol 2, which older nodes can train
	LegacyDefaults bool
	// leave personal models and gate_answers off unless the job asks for them, as before protocol 4
	SharedOnly bool
	// give a job that names no compression the adaptive codec, if that suits it; experiments do not
	Codec bool
	// the job is an update of one that has the codec
	HadCodec bool
	// give trees with the codec coarse histograms, unless they name others; experiments do not
	Coarse bool
}

func (b Basis) hasKey(key string) bool { return b.Lines[key] > 0 }

// Complete fills in the keys whose defaults depend on the basis or on other keys. They are ordinary
// keys, which the job then records, so a change of these rules changes no stored job.
// docs/reference/defaults.md gives the reasons and the figures.
func (d Description) Complete(b Basis) Description {
	if d.Start != "" && b.Start == nil && isUnspecified(d.Architecture) {
		d.Architecture.Frozen = nil // until the release's layers are known
	}
	if d.Personalise == nil && d.personalisesByDefault(b) {
		d.Personalise = new(true)
	}
	namesCompression := d.SetsCompression()
	l := d.completeSettings(b)
	if d.Rounds == 0 && !b.hasKey("rounds") {
		d.completeLength(b, l)
	}
	if maxN := d.FamilyPart().Rounds; maxN > 0 {
		d.Rounds = min(d.Rounds, maxN)
	}
	if b.Codec && !namesCompression && d.defaultsToCodec(b.HadCodec) {
		d.Compression = fedavg.Compression{Codec: fedavg.CodecAdaptive,
			Histograms: d.Compression.Histograms}
	}
	if b.Coarse && HasCodec(&d.Settings) && d.Architecture.Name == model.TreesName {
		d.Compression.Histograms = cmp.Or(d.Compression.Histograms, family.CoarseHistograms)
	}
	d.completeCohort(b)
	if d.GateAnswers == nil && b.Schema != nil && !b.LegacyDefaults && !b.SharedOnly &&
		d.Publish != jobspec.PublishNone {
		d.GateAnswers = new(true)
	}
	return d
}

// FamilyPart returns what the job's model family needs and offers.
func (d *Description) FamilyPart() capability.Part { return family.Part(d.Family(d.Architecture)) }

// HasDefaultSettings reports whether the job names none of architecture, local and strategy.
func (d *Description) HasDefaultSettings() bool {
	return isUnspecified(d.Architecture) &&
		reflect.ValueOf(d.Local).IsZero() && reflect.ValueOf(d.Strategy).IsZero()
}

// isUnspecified reports whether an architecture says nothing, or only which layers are frozen.
func isUnspecified(a model.Architecture) bool {
	a.Frozen = nil
	return reflect.DeepEqual(a, model.Architecture{})
}

// completeSettings fills in the sections of the algorithm, and returns the length that suits them.
func (d *Description) completeSettings(b Basis) trainingLength {
	l := trainingLength{rounds: DefaultRounds(d.Privacy)}
	current := b.Schema != nil && !b.LegacyDefaults
	bySchema := current && d.HasDefaultSettings() && (b.Start != nil || d.Architecture.Frozen == nil)
	if bySchema {
		l = lengthFor(b.Schema, d.Privacy)
	}
	d.inherit(b.Start)
	if current && b.Start != nil && isImported(b.Start) {
		d.Settings = fineTuningSettings(b.Schema, d.Settings)
		return l
	}
	d.limitLeafSize()
	switch {
	case !bySchema:
		if b.Schema != nil && reflect.DeepEqual(d.Architecture, model.Architecture{}) {
			d.Architecture = architectureFor(b.Schema, d.Privacy)
		}
	case b.Start == nil:
		d.Settings = settingsFor(b.Schema, d.Settings)
	case d.FamilyPart().Has(capability.Gradients | capability.Native):
		s := settingsFor(b.Schema, d.Settings)
		d.Local, d.Strategy, d.Compression, d.Privacy = s.Local, s.Strategy, s.Compression, s.Privacy
	}
	return l
}

// inherit takes all that shapes the model from the release that the job starts from, unless the job
// names it. start may be nil.
func (d *Description) inherit(start *fedavg.Settings) {
	if start == nil {
		return
	}
	d.Inputs = cmp.Or(d.Inputs, start.Inputs)
	if !isUnspecified(d.Architecture) {
		return
	}
	d.Architecture, d.Running = withFrozen(start.Architecture, d.Architecture.Frozen), start.Running
	own, theirs := reflect.ValueOf(&d.Head).Elem(), reflect.ValueOf(start.Head)
	for i := range own.NumField() {
		if own.Field(i).IsZero() {
			own.Field(i).Set(theirs.Field(i))
		}
	}
}

// withFrozen returns an architecture in which patterns say what is frozen, unless they are nil.
// Scale layers stay frozen, because those of an imported model hold the units of inputs and label.
func withFrozen(a model.Architecture, patterns []string) model.Architecture {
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

// limitLeafSize keeps masked trees from growing leaves whose sums are those of a few rows.
func (d *Description) limitLeafSize() {
	if a := &d.Architecture; a.Name == model.TreesName && mechanism.MasksOf(d.Privacy).On {
		a.LeafRows = cmp.Or(a.LeafRows, maskedLeafRows)
	}
}

// completeCohort gives a masked job the cohort that its groups need, unless the job names the keys.
// A goal that is hardly more than a group gets a quarter more invitations, because every node that
// declines would cost an attempt.
func (d *Description) completeCohort(b Basis) {
	m := mechanism.MasksOf(d.Privacy)
	if !m.On {
		return
	}
	if d.MinimumCohort == Defaults().MinimumCohort && !b.hasKey("minimum_cohort") {
		d.MinimumCohort = uint32(m.LeastSum())
	}
	minimum := uint64(max(d.MinimumCohort, mechanism.MinGroup))
	invited, goal := minimum+(minimum+3)/4, uint64(d.Goal)
	if goal >= minimum && goal < invited && d.OverSelection == 0 &&
		!b.hasKey("over_selection_percent") {
		d.OverSelection = uint32(100 * (invited - goal) / goal)
	}
}
