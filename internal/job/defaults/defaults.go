// Package defaults chooses how a job trains if its file does not say so. The choice follows from
// the schema and consists of ordinary keys, which the job then records. So a change of these rules
// changes no stored job. docs/reference/defaults.md gives the reasons and the figures.
//
//	d := defaults.For(schema, settings)
//	settings, rounds, patience = d.Settings, d.Rounds, d.Patience
package defaults

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/capability"
	"choir.example/internal/mechanism"
	"choir.example/model"
	"choir.example/model/data"
)

// Job is how a job trains by default.
type Job struct {
	fedavg.Settings
	// Rounds is the most training rounds. A job without Patience trains them all.
	Rounds uint64
	// Patience is the number of rounds without a better model that end the training. It is 0 for a
	// private job, whose nodes measure nothing.
	Patience uint32
}

// For completes the settings of a job that names none of architecture, local and strategy. It keeps
// all that the job does name, such as privacy, quantiles or a robust rule, and chooses what goes
// with it. The result may need the newest protocol version. An architecture in named is that of the
// release that the job starts from; it only decides the optimiser.
func For(schema *data.Schema, named fedavg.Settings) Job {
	j := Job{Settings: named, Rounds: 200, Patience: 10}
	if schema.Image != nil || len(schema.Tables()) > 0 { // large models, whose rounds cost more
		j.Rounds, j.Patience = 100, 5
	}
	usual, private := usualFor(schema, named.Privacy), named.Privacy.Protects()
	switch {
	case needsAdam(named.Architecture), schema.Image != nil || named.Recommend != "",
		usual.CheckColumns(schema) == nil && (private || schema.LabelColumn().Kind == data.ID):
		j.Architecture = usual
		j.Settings = WithOptimiser(j.Settings)
	case private: // DP-SGD derives the rate from its noise
		j.Architecture = model.Architecture{Name: model.WideDeepName}
	default:
		j.readTable(schema)
	}
	if private {
		j.Rounds, j.Patience = Rounds(named.Privacy), 0
		if schema.LabelColumn().Kind == data.Boolean && schema.Image == nil {
			j.Init = cmp.Or(j.Init, model.InitBaseRate) // by the noised statistics
		}
	}
	return j
}

// usualFor is model.DefaultArchitecture under a protection. Group norm has no gradients of single examples for
// its own parameters, so for DP-SGD the network of an image column keeps them as they begin.
func usualFor(schema *data.Schema, p fedavg.Privacy) model.Architecture {
	a := model.DefaultArchitecture(schema)
	if mechanism.Of(p).Part.Needs&capability.ExampleGradients != 0 &&
		slices.ContainsFunc(schema.Columns, isImage) {
		a.Frozen = []string{"groupnorm*"}
	}
	return a
}

func isImage(c data.Column) bool { return c.Kind == data.Image }

// WithOptimiser fills in the architecture's usual optimiser. If the protection lets nodes take no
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

// fullRateRounds is the most rounds that read one row of a recurring job at the usual rate.
const fullRateRounds = 15

// RecurringRate returns the learning rate of a job in which so many runs and rounds in all read one
// row, or else the rate that the settings have. Their privacy must be planned.
//
// DP-SGD's usual rate suits a training that ends soon. A job that goes on has time to converge, and
// gains more from smaller steps, which average out the noise. With much noise the usual rate falls
// with the root of the rounds, too, so the steps of a window add up to about the same length.
func RecurringRate(s fedavg.Settings, runs, rounds int) float64 {
	p, l, part := s.Privacy, s.Local, mechanism.Of(s.Privacy).Part
	if runs < 2 || rounds <= fullRateRounds || part.Has(capability.Rereading) ||
		!part.Has(capability.OwnSteps) || l.LearningRate != 0 || l.Optimiser != (model.Optimiser{}) {
		return l.LearningRate
	}
	return mechanism.UsualRate(p) * math.Sqrt(fullRateRounds/float64(rounds))
}

// needsAdam reports whether an architecture has a bag of embeddings that SGD would hardly move.
func needsAdam(a model.Architecture) bool {
	kind, _ := a.UsualOptimiser()
	return kind != "" || slices.ContainsFunc(a.Layers,
		func(l model.LayerSpec) bool { return l.Kind == "embedding-bag" && l.Gain == 0 })
}

// readTable chooses for rows of any columns, in a job without differential privacy.
func (j *Job) readTable(schema *data.Schema) {
	j.Architecture = model.Architecture{Name: model.WideDeepName}
	j.Init = cmp.Or(j.Init, model.InitBaseRate)
	if _, err := schema.WithInputs(data.InputsPiecewise); err == nil { // or else they are too many
		j.Inputs = cmp.Or(j.Inputs, data.InputsPiecewise)
	}
	// The clip bounds every step, whatever the number of columns or the tail of the label. Momentum
	// makes up for the few steps that small nodes take in a round.
	j.Local = fedavg.LocalSettings{Epochs: 1, Batch: 32, LearningRate: .1, Clip: 1}
	j.Strategy = fedavg.StrategySettings{Name: "fedavgm", Momentum: .7}
	if len(schema.Tables()) == 0 {
		return
	}
	if mechanism.MasksOf(j.Privacy).Part().Has(capability.OwnLengths) && j.Compression.Codec == "" {
		j.Compression.Sparse = true // a node changes only the embeddings of its own ids and words
	}
	if _, plain := schema.IDColumn(); plain < 0 && len(schema.Tables()) == 1 {
		j.Architecture.Hidden = []int{} // a single text or id has nothing to interact with
	}
	if schema.Classes() > 2 && slices.ContainsFunc(schema.Columns, isBag) {
		// Each class has few rows on a node, and the gain of a text makes gradients longer.
		j.Local.Epochs, j.Local.Batch, j.Local.Clip = 2, 16, 10
	}
}

func isBag(c data.Column) bool { return c.Kind == data.Text || c.Kind == data.Sequence }
