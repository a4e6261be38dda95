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

// settingsFor completes the settings of a job that names none of architecture, local and strategy.
// It keeps all that the job does name, such as privacy, quantiles or a robust rule, and chooses
// what goes with it. The result may need the newest protocol version. An architecture in s is that
// of the release that the job starts from; it only decides the optimiser.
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
	case private: // DP-SGD derives the rate from its noise
		s.Architecture = model.Architecture{Name: model.WideDeepName}
	default:
		s = settingsForTable(schema, s)
	}
	if private && schema.LabelColumn().Kind == schemas.Boolean && schema.Image == nil {
		s.Init = cmp.Or(s.Init, model.InitBaseRate) // by the noised statistics
	}
	return s
}

// architectureFor returns the schema's default architecture under a protection. Group norm has no
// gradients of single examples for its own parameters, so DP-SGD leaves them frozen.
func architectureFor(schema *schemas.Schema, p fedavg.Privacy) model.Architecture {
	a := model.DefaultArchitecture(schema)
	if mechanism.Of(p).Part.Needs&capability.ExampleGradients != 0 &&
		slices.ContainsFunc(schema.Columns, isImage) {
		a.Frozen = []string{"groupnorm*"}
	}
	return a
}

func isImage(c schemas.Column) bool { return c.Kind == schemas.Image }

// WithOptimiser fills in the architecture's default optimiser. If the protection lets nodes take no
// steps, it chooses the server's.
func WithOptimiser(s fedavg.Settings) fedavg.Settings {
	switch {
	case mechanism.Of(s.Privacy).Part.Has(capability.OwnSteps):
		s.Local = s.Local.WithDefaultsFor(s.Architecture, s.Strategy.Name)
	case reflect.DeepEqual(s.Architecture, model.Architecture{}), // not chosen yet
		!reflect.ValueOf(s.Strategy).IsZero(), s.Local.LearningRate != 0:
	case needsAdam(s.Architecture):
		s.Strategy.Name = "fedadam"
	default:
		// Adagrad divides by the size of all past gradients, noise included. So noise alone moves a
		// parameter by about server_rate, whatever epsilon, rows and rounds are, and steps that
		// overshoot shrink. Tau bounds the rate at 8 where gradients and noise are small.
		s.Strategy = fedavg.StrategySettings{Name: "fedadagrad", ServerRate: .2, Tau: .025}
	}
	return s
}

// needsAdam reports whether an architecture has a bag of embeddings that SGD would hardly move.
func needsAdam(a model.Architecture) bool {
	kind, _ := a.UsualOptimiser()
	return kind != "" || slices.ContainsFunc(a.Layers,
		func(l model.LayerSpec) bool { return l.Kind == "embedding-bag" && l.Gain == 0 })
}

// settingsForTable chooses for rows of any columns, in a job without differential privacy.
func settingsForTable(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	s.Architecture = model.Architecture{Name: model.WideDeepName}
	s.Init = cmp.Or(s.Init, model.InitBaseRate)
	if _, err := schema.WithInputs(schemas.InputsPiecewise); err == nil { // or else they are too many
		s.Inputs = cmp.Or(s.Inputs, schemas.InputsPiecewise)
	}
	// The clip bounds every step, whatever the number of columns or the tail of the label. Momentum
	// makes up for the few steps that small nodes take in a round.
	s.Local = fedavg.LocalSettings{Epochs: 1, Batch: 32, LearningRate: .1, Clip: 1}
	s.Strategy = fedavg.StrategySettings{Name: "fedavgm", Momentum: .7}
	if len(schema.Tables()) == 0 {
		return s
	}
	if mechanism.MasksOf(s.Privacy).Part().Has(capability.OwnLengths) && !HasCodec(&s) {
		s.Compression.Sparse = true // a node changes only the embeddings of its own ids and words
	}
	if _, plain := schema.IDColumn(); plain < 0 && len(schema.Tables()) == 1 {
		s.Architecture.Hidden = []int{} // a single text or id has nothing to interact with
	}
	if schema.Classes() > 2 && slices.ContainsFunc(schema.Columns, isBag) {
		// Each class has few rows on a node, and the gain of a text makes gradients longer.
		s.Local.Epochs, s.Local.Batch, s.Local.Clip = 2, 16, 10
	}
	return s
}

func isBag(c schemas.Column) bool {
	return c.Kind == schemas.Text && c.Encoder == "" || c.Kind == schemas.Sequence
}
