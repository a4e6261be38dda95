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

// settingsFor chooses defaults for a job that omits the `architecture`, `local` and `strategy`
// settings. It keeps everything that the job does set, such as privacy, quantiles or a robust
// aggregation rule, and chooses compatible values for the rest.
//
// s may still have an architecture, inherited from the release that the job starts from. That
// architecture is used only to choose the optimiser.
func settingsFor(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	if mechanism.Central(s.Privacy) {
		return centralSettings(schema, s)
	}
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
	// A private job needs no default learning rate here, because DP-SGD derives one from its noise
	// level.
	case private:
		s.Architecture = model.Architecture{Name: model.WideDeepName}
	default:
		s = settingsForTable(schema, s)
	}
	if private && schema.LabelColumn().Kind == schemas.Boolean && schema.Image == nil {
		// Initialise the model to predict the label's base rate. This is safe in a private job,
		// because the rate is taken from column statistics that already include noise.
		s.Init = cmp.Or(s.Init, model.InitBaseRate)
	}
	return s
}

// architectureFor returns the schema's default architecture for the given privacy settings. Under
// DP-SGD, it freezes the group normalisation layers, because they cannot compute the per-example
// gradients that DP-SGD needs.
func architectureFor(schema *schemas.Schema, p fedavg.Privacy) model.Architecture {
	a := model.DefaultArchitecture(schema)
	if mechanism.Of(p).Part.Needs&capability.ExampleGradients != 0 &&
		slices.ContainsFunc(schema.Columns, isImage) {
		a.Frozen = []string{"groupnorm*"}
	}
	return a
}

func isImage(c schemas.Column) bool { return c.Kind == schemas.Image }

// WithOptimiser fills in the architecture's default optimiser for training on the nodes. Some
// differential privacy mechanisms do not let nodes take training steps. For those, it chooses an
// optimiser that the coordinator applies to the aggregated gradient instead.
func WithOptimiser(s fedavg.Settings) fedavg.Settings {
	switch {
	case readsLog(s.Recommend): // it is solved without an optimiser
	case mechanism.Of(s.Privacy).Part.Has(capability.OwnSteps):
		s.Local = s.Local.WithDefaultsFor(s.Architecture, s.Strategy.Name)
	// Change nothing if the architecture is not known yet, or if the job sets its own strategy or
	// learning rate.
	case reflect.DeepEqual(s.Architecture, model.Architecture{}),
		!reflect.ValueOf(s.Strategy).IsZero(), s.Local.LearningRate != 0:
	case needsAdam(s.Architecture):
		s.Strategy.Name = "fedadam"
	default:
		// Use Adagrad on the coordinator. It divides each step by the magnitude of all past
		// gradients, including their differential privacy noise. As a result, noise alone moves a
		// parameter by only about ServerRate, for any epsilon and any number of rows or rounds.
		// Steps also become smaller after an overshoot. If gradients and noise are both small, the
		// effective learning rate is capped at ServerRate/Tau = 8.
		s.Strategy = fedavg.StrategySettings{Name: "fedadagrad", ServerRate: .2, Tau: .025}
	}
	return s
}

// needsAdam reports whether an architecture should be trained with Adam because it averages many
// embeddings (an embedding bag). Each embedding then gets so small a share of the gradient that
// plain SGD would train it too slowly.
func needsAdam(a model.Architecture) bool {
	kind, _ := a.DefaultOptimiser()
	return kind != "" || slices.ContainsFunc(a.Layers,
		func(l model.LayerSpec) bool { return l.Kind == "embedding-bag" && l.Gain == 0 })
}

// settingsForTable chooses the default settings for general tabular data in a job without
// differential privacy.
func settingsForTable(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	s.Architecture = model.Architecture{Name: model.WideDeepName}
	s.Init = cmp.Or(s.Init, model.InitBaseRate)
	// Encode numeric columns as piecewise linear features, unless that would produce too many
	// features.
	if _, err := schema.WithInputs(schemas.InputsPiecewise); err == nil {
		s.Inputs = cmp.Or(s.Inputs, schemas.InputsPiecewise)
	}
	// Gradient clipping (Clip) keeps every step small, even with many columns or a heavy-tailed
	// label. Nodes with few rows take only a few steps per round, so the coordinator applies
	// momentum to speed up training.
	s.Local = fedavg.LocalSettings{Epochs: 1, Batch: 32, LearningRate: .1, Clip: 1}
	s.Strategy = fedavg.StrategySettings{Name: "fedavgm", Momentum: .7}
	if len(schema.Tables()) == 0 {
		return s
	}
	if mechanism.MasksOf(s.Privacy).Part().Has(capability.OwnLengths) && !HasCodec(&s) {
		// Send updates in a sparse format, because a node changes only the embeddings of the ids
		// and words in its own rows.
		s.Compression.Sparse = true
	}
	if _, plain := schema.IDColumn(); plain < 0 && len(schema.Tables()) == 1 {
		// The only feature is a single text or id column, so the model needs no hidden layers to
		// learn interactions between columns.
		s.Architecture.Hidden = []int{}
	}
	if schema.Classes() > 2 && slices.ContainsFunc(schema.Columns, isBag) {
		// The job classifies texts or sequences into more than two classes. A node has few rows per
		// class, so give it more training steps by using two epochs and smaller batches. Also raise
		// the clipping threshold, because the model scales up its text embeddings, which makes the
		// gradients larger.
		s.Local.Epochs, s.Local.Batch, s.Local.Clip = 2, 16, 10
	}
	return s
}

func isBag(c schemas.Column) bool {
	return c.Kind == schemas.Text && c.Encoder == "" || c.Kind == schemas.Sequence
}
