package job

import (
	"cmp"
	"reflect"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// settingsFor completes the settings of a job that leaves architecture, local and strategy unset.
// It keeps everything that the job does set, such as privacy, quantiles or a robust rule, and
// chooses compatible values for the rest. The result may require the newest protocol version. Any
// architecture in s was inherited from the release that the job starts from, and only affects the
// choice of optimiser.
func settingsFor(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	chosen, private := architectureFor(schema, s.Privacy), s.Privacy.Protects()
	switch {
	case readsVectors(schema) && private:
		s = settingsForPrivateVectors(schema, s)
	case readsVectors(schema):
		s = settingsForVectors(schema, s)
	case needsAdam(s.Architecture), schema.Image != nil || s.Recommend != "",
		chosen.CheckColumns(schema) == nil && (private || schema.LabelColumn().Kind == schemas.ID):
		s.Architecture = chosen
		s = WithOptimiser(s)
	case private: // DP-SGD derives the learning rate from its noise level
		s.Architecture = model.Architecture{Name: model.WideDeepName}
	default:
		s = settingsForTable(schema, s)
	}
	if private && schema.LabelColumn().Kind == schemas.Boolean && schema.Image == nil {
		s.Init = cmp.Or(s.Init, model.InitBaseRate) // the base rate comes from the noised statistics
	}
	return s
}

// architectureFor returns the schema's default architecture for the given privacy settings. Group
// norm layers do not compute per-example gradients for their parameters, so they are frozen under
// DP-SGD.
func architectureFor(schema *schemas.Schema, p fedavg.Privacy) model.Architecture {
	a := model.DefaultArchitecture(schema)
	if mechanism.Of(p).Part.Needs&capability.ExampleGradients != 0 &&
		slices.ContainsFunc(schema.Columns, isImage) {
		a.Frozen = []string{"groupnorm*"}
	}
	return a
}

func isImage(c schemas.Column) bool { return c.Kind == schemas.Image }

// WithOptimiser fills in the architecture's default optimiser. If the job's privacy mechanism does
// not allow local training steps, it chooses a server optimiser instead.
func WithOptimiser(s fedavg.Settings) fedavg.Settings {
	switch {
	case mechanism.Of(s.Privacy).Part.Has(capability.OwnSteps):
		s.Local = s.Local.WithDefaultsFor(s.Architecture, s.Strategy.Name)
	// no architecture has been chosen yet
	case reflect.DeepEqual(s.Architecture, model.Architecture{}),
		!reflect.ValueOf(s.Strategy).IsZero(), s.Local.LearningRate != 0:
	case needsAdam(s.Architecture):
		s.Strategy.Name = "fedadam"
	default:
		// Adagrad divides each step by the magnitude of all past gradients, including their noise.
		// This has two benefits. Noise alone moves a parameter by only about server_rate,
		// regardless of epsilon, rows and rounds. And steps become smaller after an overshoot.
		// Where gradients and noise are small, Tau limits the effective learning rate to 8.
		s.Strategy = fedavg.StrategySettings{Name: "fedadagrad", ServerRate: .2, Tau: .025}
	}
	return s
}

// needsAdam reports whether an architecture has an embedding bag that plain SGD would train too
// slowly.
func needsAdam(a model.Architecture) bool {
	kind, _ := a.UsualOptimiser()
	return kind != "" || slices.ContainsFunc(a.Layers,
		func(l model.LayerSpec) bool { return l.Kind == "embedding-bag" && l.Gain == 0 })
}

// settingsForTable chooses the default settings for general tabular data in a job without
// differential privacy.
func settingsForTable(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	s.Architecture = model.Architecture{Name: model.WideDeepName}
	s.Init = cmp.Or(s.Init, model.InitBaseRate)
	// Use piecewise inputs, unless they would produce too many features.
	if _, err := schema.WithInputs(schemas.InputsPiecewise); err == nil {
		s.Inputs = cmp.Or(s.Inputs, schemas.InputsPiecewise)
	}
	// Gradient clipping bounds every step, even with many columns or a heavy-tailed label. Server
	// momentum compensates for the few steps that small nodes take per round.
	s.Local = fedavg.LocalSettings{Epochs: 1, Batch: 32, LearningRate: .1, Clip: 1}
	s.Strategy = fedavg.StrategySettings{Name: "fedavgm", Momentum: .7}
	if len(schema.Tables()) == 0 {
		return s
	}
	if mechanism.MasksOf(s.Privacy).Part().Has(capability.OwnLengths) && !HasCodec(&s) {
		s.Compression.Sparse = true // a node updates only the embeddings of its own ids and words
	}
	if _, plain := schema.IDColumn(); plain < 0 && len(schema.Tables()) == 1 {
		// a single text or id column needs no hidden layers for interactions
		s.Architecture.Hidden = []int{}
	}
	if schema.Classes() > 2 && slices.ContainsFunc(schema.Columns, isBag) {
		// A node has few rows per class, so take more steps. Text embeddings are multiplied by a
		// gain factor, which increases the gradient norm, so also clip less.
		s.Local.Epochs, s.Local.Batch, s.Local.Clip = 2, 16, 10
	}
	return s
}

func isBag(c schemas.Column) bool {
	return c.Kind == schemas.Text && c.Encoder == "" || c.Kind == schemas.Sequence
}
