package report

import (
	"maps"
	"slices"
	"strings"

	"choir.example/simulate"
)

// Other figures than accuracy, AUC and loss are those of the last model, by the names that the label's
// task gives them.

// perRoundMetrics lists the figures that a report shows over a run's rounds.
var perRoundMetrics = []string{"accuracy", "auc", "log_loss", "perplexity"}

// Others lists the other figures that a setup has.
func (r *Report) Others() []string {
	names := map[string]bool{}
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			for name := range run.Result.Figures {
				names[name] = !slices.Contains(perRoundMetrics, name)
			}
		}
	}
	maps.DeleteFunc(names, func(_ string, shown bool) bool { return !shown })
	return slices.Sorted(maps.Keys(names))
}

// Classifies reports whether a run tells classes apart. Accuracy and cross entropy say nothing about
// numbers and recommendations.
func (r *Report) Classifies() bool {
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			if _, ok := run.Result.Figures["accuracy"]; ok || run.Result.Figures == nil {
				return true
			}
		}
	}
	return false
}

// OnlyLoss reports whether the runs are of trainers that tell a loss and count no correct answers.
func (r *Report) OnlyLoss() bool {
	return !r.Classifies() && slices.Equal(r.Others(), []string{"loss"})
}

// Other returns one of these figures. It is NaN if the setup does not have it.
func (s *Setup) Other(name string) Spread {
	return s.spreadOf(func(r *Run) (float64, bool) {
		value, ok := r.Result.Figures[name]
		return value, ok && r.Result.Diverged == ""
	})
}

// metricTitle turns the name of a figure into words.
func metricTitle(name string) string { return strings.ReplaceAll(name, "_", " ") }

// OfRound returns the figures that were measured after a round, and their titles.
func OfRound(m simulate.Measured) (titles []string, values []float64) {
	titles, values = []string{"accuracy", "loss"}, []float64{m.Accuracy, m.Loss}
	if m.AUC != nil {
		titles, values = append(titles, "AUC"), append(values, *m.AUC)
	}
	return titles, values
}
