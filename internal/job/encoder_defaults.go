package job

import (
	"cmp"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// This file holds the defaults for schemas in which a pretrained encoder converts a column to a
// vector of several hundred small numbers. On such inputs, a single layer does as well as a deeper
// network. docs/reference/defaults.md explains the main settings.

const (
	// privateEncoderRounds is the default number of rounds for a private job whose inputs come from
	// a pretrained encoder.
	privateEncoderRounds = 40
	// If the label has more than manyClasses classes, each class is assumed to have few rows. A
	// private job then gets different defaults, which are tuned for accuracy.
	manyClasses = 10
)

// readsVectors reports whether the schema has a column that a pretrained encoder converts to a
// vector. It is false for image models and recommenders, which have their own defaults.
func readsVectors(s *schemas.Schema) bool {
	return s.Image == nil && s.LabelColumn().Kind != schemas.ID &&
		slices.ContainsFunc(s.Columns, isEncoded)
}

func isEncoded(c schemas.Column) bool { return c.Encoder != "" }

// readsOnlyVectors reports whether every feature column of the schema is converted to a vector by a
// pretrained encoder.
func readsOnlyVectors(s *schemas.Schema) bool {
	return !slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		return c.Name != s.Label && c.Feature() && !isEncoded(c)
	})
}

// settingsForVectors chooses the default settings for a job without differential privacy whose
// schema uses a pretrained encoder.
func settingsForVectors(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	s = settingsForTable(schema, s)
	alone := readsOnlyVectors(schema)
	if alone {
		s.Architecture.Hidden = []int{}
	}
	switch {
	// For a numeric label, keep the small learning rate that settingsForTable chose. Larger steps
	// would overshoot with a squared error loss.
	case schema.LabelColumn().Kind == schemas.Numeric:
	case alone:
		s.Local.LearningRate, s.Strategy.Momentum = .5, .9
	case schema.Classes() > 2:
		s.Strategy.Momentum = .9
	}
	return s
}

// settingsForPrivateVectors chooses the default settings for a private job whose schema uses a
// pretrained encoder.
//
// Each node sends one noisy gradient per round, and the coordinator takes the training step.
// Several local steps would make the models of nodes with different classes drift apart. The
// coordinator uses Adagrad, which limits how far noise can move a weight, whatever the epsilon and
// the number of rows.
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
	// Make each node compute one gradient per round. If the nodes add the privacy noise jointly,
	// the job already does this and needs no such defaults.
	if !mechanism.SharesNoise(*p) {
		p.Steps, p.SampleRate = cmp.Or(p.Steps, 1), cmp.Or(p.SampleRate, .5)
		s.Local.LearningRate = 1 / cmp.Or(p.Clip, 1)
	}
	return s
}
