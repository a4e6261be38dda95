package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/eval"
	"choir.example/simulate"
)

// personalAccuracy is the name of the accuracy of the nodes' own models.
const personalAccuracy = "personal.accuracy"

// finalMetrics returns the metrics of a run's final model by name, or nil if the run diverged. A
// metric that the model's round lacks has its most recent value. If average exceeds 1, each metric
// is the mean of its values in that many last rounds.
func (r *Run) finalMetrics(average int) map[string]float64 {
	f, all := r.Result, map[string]float64{}
	if f.Diverged != "" {
		return nil
	}
	for _, d := range f.Details {
		if f.ReleasedRound == 0 || d.Round <= f.ReleasedRound {
			maps.Copy(all, d.Metrics)
		}
	}
	if f.Details == nil {
		maps.Copy(all, f.Metrics) // older versions recorded only these
	}
	if _, ok := all[personalAccuracy]; f.Personal != nil && (ok || r.classifies()) {
		p := f.Personal
		all[personalAccuracy], all["personal.global_accuracy"] = p.Own.Mean, p.Global.Mean
		all["personal.deviation"], all["personal.worst"] = p.Own.Deviation, p.Own.Worst
	}
	for name, v := range f.PerNode.PersonalMetrics() {
		if _, ok := all[name]; ok {
			all[name] = v // the released round's values may come from earlier personal layers
		}
	}
	maps.Copy(all, r.nodeSummaries())
	maps.Copy(all, f.Figures)
	for _, name := range measuredNames {
		if v, ok := r.measured(f.Final, name); ok && f.Ended() {
			all[name] = v
		}
	}
	delete(all, "log_loss") // the same as loss
	for name := range all {
		rounds, values := r.series(name)
		from, _ := slices.BinarySearch(rounds, max(f.Rounds-average+1, 1))
		if average > 1 && from < len(rounds) {
			all[name], _ = eval.MeanStdDev(values[from:])
		}
	}
	if best := f.Best(); best != nil {
		all[bestPrefix+best.Metric] = best.Value
		all[BestRound] = float64(best.Round)
	}
	for key, round := range f.RoundsTo {
		level, _ := strconv.ParseFloat(key, 64) // the run formatted it
		all[fmt.Sprint(roundsTo, level)] = float64(round)
	}
	all["rounds"], all["seconds"] = float64(f.Rounds), f.Seconds
	all["sent_bytes"], all["received_bytes"] = float64(f.BytesUp), float64(f.BytesDown)
	all["saturated"], all["skipped_rounds"] = float64(f.Saturated), float64(len(f.Skipped))
	return all
}

// roundsTo, followed by an accuracy, names the first round that reached it.
const roundsTo = "rounds_to."

// totalNames are the final metrics that describe the run instead of its model.
var totalNames = []string{"rounds", "seconds", "sent_bytes", "received_bytes", "saturated",
	"skipped_rounds"}

// maxShown limits the metrics that get a figure or a column by default.
const maxShown = 24

// limited keeps at most maxShown names. It drops the items of lists, such as server.w.7, first.
func limited(names []string) []string {
	kept := slices.SortedStableFunc(slices.Values(names), func(a, b string) int {
		return strings.Count(a, ".") - strings.Count(b, ".")
	})[:min(len(names), maxShown)]
	return slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(kept, name) })
}

// measuredNames are the names of the metrics in simulate.Measured.
var measuredNames = []string{"accuracy", "auc", "loss", "backdoor"}

// measured returns one of the metrics in m, if it is meaningful for the run's task.
func (r *Run) measured(m simulate.Measured, name string) (value float64, ok bool) {
	switch {
	case m.Unmeasured:
	case name == "accuracy":
		return m.Accuracy, r.classifies()
	case name == "loss":
		return m.Loss, !m.NoLoss && (r.classifies() || r.onlyLoss())
	case name == "auc" && m.AUC != nil:
		return *m.AUC, true
	case name == "backdoor" && m.Backdoor != nil:
		return *m.Backdoor, true
	}
	return 0, false
}

// series returns the rounds that have a metric, and its values.
func (r *Run) series(name string) (rounds []int, values []float64) {
	for _, m := range r.Result.Series {
		if v, ok := r.measured(m.Measured, name); ok {
			rounds, values = append(rounds, m.Round), append(values, v)
		}
	}
	if rounds != nil {
		return rounds, values
	}
	for _, d := range r.Result.Details {
		if v, ok := d.Metrics[name]; ok {
			rounds, values = append(rounds, d.Round), append(values, v)
		}
	}
	return rounds, values
}

// metricNames returns the names of the final metrics, except totals. The main ones come first.
func (r *Report) metricNames() (names []string) {
	all := map[string]float64{}
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			maps.Copy(all, s.final[run.Result])
			for _, level := range run.Experiment.Evaluation.RoundsTo {
				all[fmt.Sprint(roundsTo, level)] = 0
			}
		}
	}
	for _, name := range totalNames {
		delete(all, name)
	}
	for _, name := range append([]string{personalAccuracy}, measuredNames...) {
		if _, ok := all[name]; ok {
			names = append(names, name)
			delete(all, name)
		}
	}
	rest := slices.SortedStableFunc(slices.Values(slices.Sorted(maps.Keys(all))), compareNatural)
	return append(names, r.leadingFirst(rest)...)
}

// Others returns the keys of the runs' additional metrics. These come from the task, the
// trainer, the strategy, validation and personal models.
func (r *Report) Others() []string {
	names := slices.DeleteFunc(r.metricNames(), func(name string) bool {
		if name == "loss" {
			return !r.anyRun((*Run).onlyLoss) || r.Classifies()
		}
		return name == "perplexity" || slices.Contains(measuredNames, name) ||
			strings.HasPrefix(name, nodesPrefix)
	})
	slices.Sort(names)
	return r.leadingFirst(names)
}

func (r *Report) anyRun(is func(*Run) bool) bool {
	return slices.ContainsFunc(r.Setups, func(s *Setup) bool {
		return slices.ContainsFunc(s.Runs, func(run Run) bool { return is(&run) })
	})
}

// Classifies reports whether any run is a classification task. Accuracy and cross entropy are not
// meaningful for regression or recommendation.
func (r *Report) Classifies() bool {
	// A run that diverged has no final metrics to tell its task by, so the other runs decide.
	decided := r.anyRun(func(run *Run) bool { return run.Result.Diverged == "" })
	return r.anyRun(func(run *Run) bool {
		return run.classifies() && (!decided || run.Result.Diverged == "")
	})
}

func (r *Run) classifies() bool { return r.Result.Classifies() }

// OnlyLoss reports whether the runs use external trainers that report a loss but no accuracy.
func (r *Report) OnlyLoss() bool {
	return !r.Classifies() && r.anyRun((*Run).onlyLoss) &&
		!r.anyRun(func(run *Run) bool { return run.Result.Figures != nil && !run.onlyLoss() })
}

func (r *Run) onlyLoss() bool { return r.Result.LossOnly }

// Other returns the named metric's mean and range across the setup's runs, which differ in their
// seed. The name must be one that Report.Others returns. All fields are NaN if the runs do not have
// the metric.
func (s *Setup) Other(name string) Spread {
	return s.spreadOf(func(r *Run) (float64, bool) {
		v, ok := s.final[r.Result][name]
		return v, ok
	})
}

// sameHoldout reports whether all setups measure their own models on the same kind of examples.
func (r *Report) sameHoldout() bool {
	return !r.anyRun(func(run *Run) bool {
		return run.Experiment.Evaluation.Personal.Holdout !=
			r.Setups[0].Runs[0].Experiment.Evaluation.Personal.Holdout
	})
}

// rankedAccuracy returns a setup's personal accuracy if that is comparable with the other setups,
// and otherwise its test accuracy.
func (r *Report) rankedAccuracy(s *Setup) Spread {
	if own := s.Other(personalAccuracy); !math.IsNaN(own.Mean) && r.sameHoldout() {
		return own
	}
	return s.Accuracy()
}

// PersonalNote explains the metric personal.accuracy. It returns "" if no run has that metric.
func (r *Report) PersonalNote() string {
	if !slices.Contains(r.metricNames(), personalAccuracy) {
		return ""
	}
	note := "Personal accuracy is that of the nodes' own models"
	if r.anyRun(func(run *Run) bool { return run.Result.Personal != nil }) {
		note += " (with evaluation.personal, on their held-out examples)"
	}
	// A trainer with its own data has no task metrics, and never evaluates the federated model.
	if r.anyRun(func(run *Run) bool { return run.Result.Figures != nil && run.classifies() }) {
		note += "; accuracy is that of the federated model without personal layers or fine-tuning"
	}
	if !r.sameHoldout() {
		note += ". The setups hold out different examples, so their personal accuracies are not " +
			"comparable; set the same evaluation.personal.holdout for all"
	}
	return note + "."
}

// metricTitle turns a metric key into a display name. Names that a script chose keep their form.
func metricTitle(name string) string {
	if metric, ok := strings.CutPrefix(name, bestPrefix); ok {
		return "best " + metric
	}
	if strings.HasPrefix(name, nodesPrefix) {
		return nodeSummaryTitle(name)
	}
	if strings.Contains(name, ".") && !strings.HasPrefix(name, "personal.") {
		return name
	}
	return strings.NewReplacer("_", " ", "personal.", "personal ").Replace(name)
}

// OfRound returns the titles and values of the metrics measured after a round.
func OfRound(m simulate.Measured) (titles []string, values []float64) {
	titles, values = []string{"accuracy", "loss"}, []float64{m.Accuracy, m.LossOrNaN()}
	if m.AUC != nil {
		titles, values = append(titles, "AUC"), append(values, *m.AUC)
	}
	return titles, values
}
