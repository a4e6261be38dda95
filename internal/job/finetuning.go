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

// These are the learning rates for fine-tuning a network that was imported from another framework.
// Large steps are unsafe, because the network is already trained and no longer has its batch norm
// layers. It is therefore fine-tuned with Adam, whose step size does not grow with the gradients,
// at typical fine-tuning rates.
const (
	tabularLearningRate = 1e-3
	// smallLearningRate is used for image models and for private jobs. A private job needs a small
	// rate because its gradients contain noise, and Adam takes equally large steps for noise and
	// for true gradients.
	smallLearningRate = 1e-4
)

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
	// In some private jobs, nodes only compute gradients and the coordinator takes the training
	// steps. For such a job, set the learning rate of the coordinator, not of the nodes.
	case !mechanism.Of(s.Privacy).Part.Has(capability.OwnSteps):
		if reflect.ValueOf(s.Strategy).IsZero() {
			s.Strategy = fedavg.StrategySettings{Name: "fedadagrad", ServerRate: 10 * rate, Tau: .025}
		}
	case slices.Contains([]string{"adam", "adamw", "rmsprop", "adagrad"}, kind):
		l.LearningRate = rate
	case l.Optimiser == model.Optimiser{} && !slices.Contains(sgdOnlyStrategies, s.Strategy.Name):
		l.Optimiser.Kind, l.LearningRate = "adam", rate
	default:
		// Plain SGD takes larger steps when gradients are large, so it also needs gradient
		// clipping.
		l.LearningRate, l.Clip = 30*rate, cmp.Or(l.Clip, 1)
	}
	return s
}

// sgdOnlyStrategies lists the strategies whose nodes cannot use Adam.
var sgdOnlyStrategies = []string{"fedsgd", "fednova", "scaffold"}
