package job

import (
	"cmp"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// An encoder's vector has hundreds of small numbers, and one layer reads it as well as a deeper
// network. docs/reference/defaults.md gives the reasons for the settings here.

const (
	// privateEncoderRounds is the length of a private job with an encoder.
	privateEncoderRounds = 40
	// manyClasses is the number of classes above which each has few rows, and accuracy counts most.
	manyClasses = 10
)

// readsVectors reports whether a schema's model gets the defaults of this file.
func readsVectors(s *schemas.Schema) bool {
	return s.Image == nil && s.LabelColumn().Kind != schemas.ID &&
		slices.ContainsFunc(s.Columns, isEncoded)
}

func isEncoded(c schemas.Column) bool { return c.Encoder != "" }

// readsOnlyVectors reports whether the model reads no other column.
func readsOnlyVectors(s *schemas.Schema) bool {
	return !slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		return c.Name != s.Label && c.Feature() && !isEncoded(c)
	})
}

// settingsForVectors chooses for rows with an encoded column, without differential privacy.
func settingsForVectors(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	s = settingsForTable(schema, s)
	alone := readsOnlyVectors(schema)
	if alone {
		s.Architecture.Hidden = []int{}
	}
	switch {
	case schema.LabelColumn().Kind == schemas.Numeric: // the squared error curves too much for more
	case alone:
		s.Local.LearningRate, s.Strategy.Momentum = .5, .9
	case schema.Classes() > 2:
		s.Strategy.Momentum = .9
	}
	return s
}

// settingsForPrivateVectors chooses for the same rows under differential privacy. Nodes send one
// noised gradient a round, and the server steps. Local steps would drift apart where nodes have
// different classes. Adagrad bounds how far noise moves a weight, whatever epsilon and rows are.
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
	if !mechanism.SharesNoise(*p) { // which has such steps anyway
		p.Steps, p.SampleRate = cmp.Or(p.Steps, 1), cmp.Or(p.SampleRate, .5)
		s.Local.LearningRate = 1 / cmp.Or(p.Clip, 1)
	}
	return s
}
