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

// Basis holds everything that a job's defaults depend on, apart from the settings in the job file.
type Basis struct {
	Schema *schemas.Schema // nil if the examples are not table rows
	// Start holds the settings of the release that the job starts from. It is nil if there is no
	// such release, or if the release has not been looked up yet.
	Start *fedavg.Settings
	// Lines maps each key in the job file to its line number. It shows which keys the file sets, so
	// that an explicit 0 is not replaced by a default. It may be nil.
	Lines map[string]int
	// Codec, if true, makes the job compress its updates with adaptive quantisation by default,
	// where that is suitable. It has no effect if the job sets its own compression. Experiments
	// leave it false.
	Codec bool
	// Coarse, if true, makes compression.histograms default to "coarse", which gives smaller
	// updates. It applies only to tree models that use adaptive quantisation. Experiments leave it
	// false.
	Coarse bool
	// Tails, if true, makes inputs default to "tail-bins" for trees that start from scratch.
	Tails bool
	// Sequences, if true, keeps the basket recommender from being the default. Experiments set it,
	// because their nodes hold feature vectors rather than purchase logs.
	Sequences bool
}

func (b Basis) hasKey(key string) bool { return b.Lines[key] > 0 }

// Complete fills in the settings whose defaults depend on b or on other settings. The filled-in
// values are stored with the job, so a later change to the defaults does not affect stored jobs.
// docs/reference/defaults.md explains how each default was chosen.
func (d Description) Complete(b Basis) Description {
	if d.Start != "" && b.Start == nil && isUnspecified(d.Architecture) {
		// The job inherits its layers from a release that has not been looked up yet, so the list
		// of layers to freeze cannot be applied. Ignore it for now.
		d.Architecture.Frozen = nil
	}
	d.completeBaskets(b)
	if d.Personalise == nil && d.personalisesByDefault(b) {
		d.Personalise = new(true)
	}
	keepsCompression := d.SetsCompression() || d.avoidsCodec(b)
	l := d.completeSettings(b)
	if d.Rounds == 0 && !b.hasKey("rounds") {
		d.completeLength(b, l)
	}
	if maxN := d.FamilyPart().Rounds; maxN > 0 {
		d.Rounds = min(d.Rounds, maxN)
	}
	if b.Codec && !keepsCompression && d.defaultsToCodec() {
		d.Compression = fedavg.Compression{Codec: fedavg.CodecAdaptive,
			Histograms: d.Compression.Histograms}
	}
	if b.Coarse && HasCodec(&d.Settings) && d.Architecture.Name == model.TreesName {
		d.Compression.Histograms = cmp.Or(d.Compression.Histograms, family.CoarseHistograms)
	}
	if b.Tails && d.Start == "" && d.Architecture.Name == model.TreesName {
		d.Inputs = cmp.Or(d.Inputs, schemas.InputsTailBins)
	}
	d.completeCentral(b)
	d.completeDeviceRounds(b)
	d.BoundedCounts = d.BoundsCounts()
	d.completeCohort(b)
	if d.GateAnswers == nil && b.Schema != nil && d.Publish != jobspec.PublishNone {
		d.GateAnswers = new(true)
	}
	return d
}

// FamilyPart returns the capabilities that the job's model family needs and offers.
func (d *Description) FamilyPart() capability.Part { return family.Part(d.Family(d.Architecture)) }

// HasDefaultSettings reports whether the job sets none of the sections `architecture`, `local` and
// `strategy`.
func (d *Description) HasDefaultSettings() bool {
	return isUnspecified(d.Architecture) && d.hasDefaultOptimiser()
}

// isUnspecified reports whether an architecture is empty, apart from its list of frozen layers.
func isUnspecified(a model.Architecture) bool {
	a.Frozen = nil
	return reflect.DeepEqual(a, model.Architecture{})
}

// completeSettings fills in the algorithm settings and returns a suitable training length for them.
func (d *Description) completeSettings(b Basis) trainingLength {
	l := trainingLength{rounds: DefaultRounds(d.Privacy)}
	bySchema := b.Schema != nil && d.HasDefaultSettings() &&
		(b.Start != nil || d.Architecture.Frozen == nil)
	if bySchema {
		l = lengthFor(b.Schema, d.Privacy)
	}
	d.inherit(b.Start)
	if b.Schema.Problem() == schemas.Texts {
		return d.completeForTexts()
	}
	if b.Schema != nil && b.Start != nil && b.Start.IsImported() {
		d.Settings = fineTuningSettings(b.Schema, d.Settings)
		return l
	}
	d.limitLeafSize()
	defaultOptimiser, decay := d.hasDefaultOptimiser(), d.Local.RoundDecay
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
	if b.Schema != nil && defaultOptimiser {
		d.useDeviceOptimiser(b.Schema)
	}
	d.Local.RoundDecay = decay
	return l
}

// inherit copies the settings that define the model's structure from the release that the job
// starts from. Settings that the job sets itself are kept. `start` holds the release's settings,
// and may be nil.
func (d *Description) inherit(start *fedavg.Settings) {
	if start == nil {
		return
	}
	d.Inputs = cmp.Or(d.Inputs, start.Inputs)
	if !isUnspecified(d.Architecture) {
		return
	}
	d.Architecture, d.Running = withFrozen(start.Architecture, d.Architecture.Frozen), start.Running
	d.TrainerCode = start.TrainerCode
	own, theirs := reflect.ValueOf(&d.Head).Elem(), reflect.ValueOf(start.Head)
	for i := range own.NumField() {
		if own.Field(i).IsZero() {
			own.Field(i).Set(theirs.Field(i))
		}
	}
}

// withFrozen returns a copy of the architecture in which the layers that match the patterns are
// frozen and the others are not. However, a frozen scale layer always stays frozen, because an
// imported model uses it to convert the units of its inputs or its label. If `patterns` is nil, the
// architecture is returned unchanged.
func withFrozen(a model.Architecture, patterns []string) model.Architecture {
	if patterns == nil {
		return a
	}
	a.Frozen, a.Layers = patterns, slices.Clone(a.Layers)
	for i, l := range a.Layers {
		a.Layers[i].Frozen = fedavg.IsFrozenScale(l)
	}
	return a
}

// maskedLeafRows is the default minimum number of rows in a leaf (leaf_rows) for tree models with
// secure aggregation. LightGBM uses the same default.
const maskedLeafRows = 20

// limitLeafSize sets a default minimum number of rows per leaf for a tree model with secure
// aggregation, so that no leaf's value is computed from only a few rows.
func (d *Description) limitLeafSize() {
	if a := &d.Architecture; a.Name == model.TreesName && mechanism.MasksOf(d.Privacy).On {
		a.LeafRows = cmp.Or(a.LeafRows, maskedLeafRows)
	}
}

// completeCohort sets the defaults of minimum_cohort and over_selection_percent for a masked job.
// The minimum cohort defaults to the smallest number of nodes whose sum may be unmasked.
//
// If the job's goal is close to the minimum cohort, an attempt could fail because a single node
// declines. Such a job therefore invites 25% more nodes than the minimum cohort.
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
