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

// An imported network is already trained, and no longer has the batch norm layers that made large
// steps safe. It is therefore fine-tuned with Adam, whose step size does not grow with the
// gradients, at typical fine-tuning learning rates.
const (
	tabularLearningRate = 1e-3
	// smallLearningRate is for images and for noised gradients, because Adam follows noise as
	// quickly as it follows true gradients.
	smallLearningRate = 1e-4
)

// isImported reports whether the settings describe a network that was imported from another
// framework. Such a network reads raw inputs, or begins with a frozen scale layer that converts
// fractions from 0 to 1 to pixel values.
func isImported(s *fedavg.Settings) bool {
	layers := s.Architecture.Layers
	return len(layers) > 0 && (s.Inputs == schemas.InputsRaw || isFrozenScale(layers[0]))
}

// fineTuningSettings chooses the optimiser and learning rate for a job that starts from an imported
// network. It changes nothing if the job sets a learning rate.
func fineTuningSettings(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	if s.Local.LearningRate != 0 {
		return s
	}
	rate := tabularLearningRate // learning rate for Adam
	if schema.Image != nil || !mechanism.Of(s.Privacy).Part.Has(capability.ExactMetrics) {
		rate = smallLearningRate
	}
	l := &s.Local
	switch kind := l.Optimiser.Kind; {
	// Nodes take no local steps under this protection, so set the server's learning rate instead.
	case !mechanism.Of(s.Privacy).Part.Has(capability.OwnSteps):
		if reflect.ValueOf(s.Strategy).IsZero() {
			s.Strategy = fedavg.StrategySettings{Name: "fedadagrad", ServerRate: 10 * rate, Tau: .025}
		}
	case slices.Contains([]string{"adam", "adamw", "rmsprop", "adagrad"}, kind):
		l.LearningRate = rate
	case l.Optimiser == model.Optimiser{} && !slices.Contains(sgdOnlyStrategies, s.Strategy.Name):
		l.Optimiser.Kind, l.LearningRate = "adam", rate
	default:
		l.LearningRate, l.Clip = 30*rate, cmp.Or(l.Clip, 1) // plain SGD needs gradient clipping
	}
	return s
}

// sgdOnlyStrategies lists the strategies whose nodes cannot use Adam.
var sgdOnlyStrategies = []string{"fedsgd", "fednova", "scaffold"}
