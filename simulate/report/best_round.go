package report

import (
	"cmp"
	"slices"
	"strings"
)

// bestPrefix, followed by a metric's name, names its value in a run's best round.
const bestPrefix = "best."

// Names of the metrics of a run's best round; see simulate.Result.Best.
const (
	BestAccuracy = bestPrefix + "accuracy"
	BestRound    = bestPrefix + "round"
)

// BestNote explains the metrics of the best round. It returns "" if no run has one.
func (r *Report) BestNote() string {
	if !slices.Contains(r.metricNames(), BestRound) {
		return ""
	}
	return "Each run's best round is chosen on the test set, so its value is optimistic."
}

func isOfBestRound(name string) bool { return strings.HasPrefix(name, bestPrefix) }

// leadingFirst puts the best round's metrics right after the main metrics of the last round.
// Without an accuracy, those are the loss and the metrics of the task or the evaluator.
func (r *Report) leadingFirst(names []string) []string {
	classifies := r.Classifies()
	rank := func(name string) int {
		switch {
		case name == "loss":
			return 0
		case !classifies && IsEvaluatorMetric(name):
			return 1
		case name == BestRound:
			return 3
		case isOfBestRound(name):
			return 2
		}
		return 4
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return names
}

// IsEvaluatorMetric reports whether a metric of a run without accuracy comes from the task or the
// trainer's evaluator. The metrics from all other sources have a prefix.
func IsEvaluatorMetric(name string) bool { return !strings.Contains(name, ".") }
