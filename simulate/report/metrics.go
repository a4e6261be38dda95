package report

import (
	"maps"
	"slices"
	"strings"

	"choir.example/simulate"
)

// Accuracy, AUC and loss are reported for each evaluated round. All other metrics are reported only
// for the final model. Which other metrics exist depends on the prediction task, such as
// classification or regression.

// perRoundMetrics lists the metrics that a report tracks round by round.
var perRoundMetrics = []string{"accuracy", "auc", "log_loss", "perplexity"}

// Others returns the sorted keys of the runs' additional metrics: those that are reported only for
// the final model.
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

// Classifies reports whether any run is a classification task. Accuracy and cross entropy are not
// meaningful for regression or recommendation.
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

// OnlyLoss reports whether the runs use external trainers that report a loss but no accuracy.
func (r *Report) OnlyLoss() bool {
	return !r.Classifies() && slices.Equal(r.Others(), []string{"loss"})
}

// Other returns the named metric's mean and range across the setup's runs, which differ in their
// seed. The name must be one that Report.Others returns. All fields are NaN if the runs do not have
// the metric.
func (s *Setup) Other(name string) Spread {
	return s.spreadOf(func(r *Run) (float64, bool) {
		value, ok := r.Result.Figures[name]
		return value, ok && r.Result.Diverged == ""
	})
}

// metricTitle turns a metric key into a display name.
func metricTitle(name string) string { return strings.ReplaceAll(name, "_", " ") }

// OfRound returns the titles and values of the metrics measured after a round.
func OfRound(m simulate.Measured) (titles []string, values []float64) {
	titles, values = []string{"accuracy", "loss"}, []float64{m.Accuracy, m.Loss}
	if m.AUC != nil {
		titles, values = append(titles, "AUC"), append(values, *m.AUC)
	}
	return titles, values
}
