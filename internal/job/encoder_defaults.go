package job

import (
	"cmp"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// A pretrained encoder produces a vector of several hundred small numbers, on which a single layer
// does as well as a deeper network. docs/reference/defaults.md explains the main settings.

const (
	// privateEncoderRounds is the default number of rounds of a private job with an encoder.
	privateEncoderRounds = 40
	// manyClasses is the number of classes above which each class is assumed to have few rows, and
	// the defaults are tuned for accuracy.
	manyClasses = 10
)

// readsVectors reports whether a schema's model reads encoder vectors and so uses the defaults in
// this file.
func readsVectors(s *schemas.Schema) bool {
	return s.Image == nil && s.LabelColumn().Kind != schemas.ID &&
		slices.ContainsFunc(s.Columns, isEncoded)
}

func isEncoded(c schemas.Column) bool { return c.Encoder != "" }

// readsOnlyVectors reports whether all feature columns of the schema have an encoder.
func readsOnlyVectors(s *schemas.Schema) bool {
	return !slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		return c.Name != s.Label && c.Feature() && !isEncoded(c)
	})
}

// settingsForVectors chooses the default settings for a schema with an encoded column, in a job
// without differential privacy.
func settingsForVectors(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	s = settingsForTable(schema, s)
	alone := readsOnlyVectors(schema)
	if alone {
		s.Architecture.Hidden = []int{}
	}
	switch {
	// Keep the small learning rate: the curvature of the squared error rules out larger steps.
	case schema.LabelColumn().Kind == schemas.Numeric:
	case alone:
		s.Local.LearningRate, s.Strategy.Momentum = .5, .9
	case schema.Classes() > 2:
		s.Strategy.Momentum = .9
	}
	return s
}

// settingsForPrivateVectors chooses the default settings for a schema with an encoded column, in a
// job with differential privacy. Each node sends one noised gradient per round, and the server
// applies the step. Local steps would diverge between nodes that have different classes. Adagrad
// bounds how far noise moves a weight, regardless of epsilon and the number of rows.
func settingsForPrivateVectors(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	s.Architecture = model.Architecture{Name: model.WideDeepName, Hidden: []int{}}
	s.Init = cmp.Or(s.Init, model.InitBaseRate)
	s.Strategy = fedavg.StrategySettings{Name: "fedadagrad", ServerRate: .2, Tau: .005}
	p := &s.Privacy
	if schema.LabelColumn().Kind == schemas.Numeric {
		s.Strategy.ServerRate = .1
	} else if schema.Classes() > manyClasses {
		s.Strategy.ServerRate, p.Clipping = .3, cmp.Or(p.Clipping, mechanism.PlainClipping)
	}
	if !mechanism.SharesNoise(*p) { // shared noise already implies one gradient per round
		p.Steps, p.SampleRate = cmp.Or(p.Steps, 1), cmp.Or(p.SampleRate, .5)
		s.Local.LearningRate = 1 / cmp.Or(p.Clip, 1)
	}
	return s
}
