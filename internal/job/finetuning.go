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

// An imported network is already trained, and has lost its batch norms, which kept large steps from
// doing harm. So it trains on with Adam, whose steps do not grow with the gradients, at the rates
// that are usual for fine-tuning.
const (
	tabularLearningRate = 1e-3
	// for images, and for noised gradients, which Adam follows as fast as true ones
	smallLearningRate = 1e-4
)

// isImported reports whether the settings are those of a network that came from another program.
// It reads raw values, or begins with the frozen scale that turns shares into pixels.
func isImported(s *fedavg.Settings) bool {
	layers := s.Architecture.Layers
	return len(layers) > 0 && (s.Inputs == schemas.InputsRaw || isFrozenScale(layers[0]))
}

// fineTuningSettings chooses the steps of a job that starts from an imported network, unless it
// names a learning rate.
func fineTuningSettings(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	if s.Local.LearningRate != 0 {
		return s
	}
	rate := tabularLearningRate // of Adam
	if schema.Image != nil || !mechanism.Of(s.Privacy).Part.Has(capability.ExactMetrics) {
		rate = smallLearningRate
	}
	l := &s.Local
	switch kind := l.Optimiser.Kind; {
	case !mechanism.Of(s.Privacy).Part.Has(capability.OwnSteps): // the server takes them, one a round
		if reflect.ValueOf(s.Strategy).IsZero() {
			s.Strategy = fedavg.StrategySettings{Name: "fedadagrad", ServerRate: 10 * rate, Tau: .025}
		}
	case slices.Contains([]string{"adam", "adamw", "rmsprop", "adagrad"}, kind):
		l.LearningRate = rate
	case l.Optimiser == model.Optimiser{} && !slices.Contains(sgdOnlyStrategies, s.Strategy.Name):
		l.Optimiser.Kind, l.LearningRate = "adam", rate
	default:
		l.LearningRate, l.Clip = 30*rate, cmp.Or(l.Clip, 1) // plain steps need a bound
	}
	return s
}

// sgdOnlyStrategies lists the strategies whose nodes cannot use Adam.
var sgdOnlyStrategies = []string{"fedsgd", "fednova", "scaffold"}
