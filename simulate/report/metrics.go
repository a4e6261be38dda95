package report

import (
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/eval"
	"choir.example/simulate"
)

// personalAccuracy is the name of the accuracy of the nodes' own models.
const personalAccuracy = "personal.accuracy"

// finalMetrics returns the metrics of a run's final model by name, or nil if the run diverged. A
// metric that the model's round lacks has its most recent value.
func (r *Run) finalMetrics() map[string]float64 {
	all := map[string]float64{}
	for _, d := range r.released() {
		maps.Copy(all, d.Metrics)
	}
	return r.withResult(all)
}

// released returns the details of the rounds that led to the final model.
func (r *Run) released() []simulate.RoundDetails {
	details, last := r.Result.Details, r.Result.ReleasedRound
	for last > 0 && len(details) > 0 && details[len(details)-1].Round > last {
		details = details[:len(details)-1]
	}
	return details
}

// withResult adds the metrics that were measured at the end of the run. It returns nil if the run
// diverged.
func (r *Run) withResult(all map[string]float64) map[string]float64 {
	f := r.Result
	if f.Diverged != "" {
		return nil
	}
	if f.Details == nil {
		maps.Copy(all, f.Metrics) // older versions recorded only these
	}
	if _, ok := all[personalAccuracy]; f.Personal != nil && (ok || r.classifies()) {
		p := f.Personal
		all[personalAccuracy], all["personal.global_accuracy"] = p.Own.Mean, p.Global.Mean
		all["personal.deviation"], all["personal.worst"] = p.Own.Deviation, p.Own.Worst
	}
	maps.Copy(all, f.Figures)
	for _, name := range measuredNames {
		if v, ok := r.measured(f.Final, name); ok && f.Ended() {
			all[name] = v
		}
	}
	delete(all, "log_loss") // the same as loss
	return all
}

// measuredNames are the names of the metrics in simulate.Measured.
var measuredNames = []string{"accuracy", "auc", "loss", "backdoor"}

// measured returns one of the metrics in m, if it is meaningful for the run's task.
func (r *Run) measured(m simulate.Measured, name string) (value float64, ok bool) {
	switch {
	case name == "accuracy":
		return m.Accuracy, r.classifies()
	case name == "loss":
		return m.Loss, r.classifies() || r.onlyLoss()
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

// averaged returns a final metric, or its mean over the last rounds if evaluation.average is set.
func (r *Run) averaged(name string) (value float64, ok bool) {
	latest := map[string]float64{}
	for _, d := range slices.Backward(r.released()) {
		if v, ok := d.Metrics[name]; ok {
			latest[name] = v
			break
		}
	}
	value, ok = r.withResult(latest)[name]
	if n := r.Experiment.Evaluation.Average; ok && n > 1 {
		rounds, values := r.series(name)
		if from, _ := slices.BinarySearch(rounds, r.Result.Rounds-n+1); from < len(rounds) {
			value, _ = eval.MeanStdDev(values[from:])
		}
	}
	return value, ok
}

// metricNames returns the names of all final metrics. The main ones come first.
func (r *Report) metricNames() (names []string) {
	all := map[string]float64{}
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			maps.Copy(all, run.finalMetrics())
		}
	}
	for _, name := range append([]string{personalAccuracy}, measuredNames...) {
		if _, ok := all[name]; ok {
			names = append(names, name)
			delete(all, name)
		}
	}
	return append(names, slices.Sorted(maps.Keys(all))...)
}

// Others returns the sorted keys of the runs' additional metrics. These come from the task, the
// trainer, the strategy, validation and personal models.
func (r *Report) Others() []string {
	names := slices.DeleteFunc(r.metricNames(), func(name string) bool {
		if name == "loss" {
			return !r.anyRun((*Run).onlyLoss) || r.Classifies()
		}
		return name == "perplexity" || slices.Contains(measuredNames, name)
	})
	slices.Sort(names)
	return names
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

func (r *Run) classifies() bool {
	_, ok := r.Result.Figures["accuracy"]
	return ok || r.Result.Figures == nil
}

// OnlyLoss reports whether the runs use external trainers that report a loss but no accuracy.
func (r *Report) OnlyLoss() bool {
	return !r.Classifies() && r.anyRun((*Run).onlyLoss) &&
		!r.anyRun(func(run *Run) bool { return run.Result.Figures != nil && !run.onlyLoss() })
}

func (r *Run) onlyLoss() bool {
	_, ok := r.Result.Figures["loss"]
	return ok && len(r.Result.Figures) == 1
}

// Other returns the named metric's mean and range across the setup's runs, which differ in their
// seed. The name must be one that Report.Others returns. All fields are NaN if the runs do not have
// the metric.
func (s *Setup) Other(name string) Spread {
	return s.spreadOf(func(r *Run) (float64, bool) { return r.averaged(name) })
}

// usedAccuracy returns the accuracy of the models that the nodes use, which may be personal.
func (s *Setup) usedAccuracy() Spread {
	if own := s.Other(personalAccuracy); !math.IsNaN(own.Mean) {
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
	return note + "."
}

// metricTitle turns a metric key into a display name.
func metricTitle(name string) string {
	return strings.NewReplacer("_", " ", "personal.", "personal ").Replace(name)
}

// OfRound returns the titles and values of the metrics measured after a round.
func OfRound(m simulate.Measured) (titles []string, values []float64) {
	titles, values = []string{"accuracy", "loss"}, []float64{m.Accuracy, m.Loss}
	if m.AUC != nil {
		titles, values = append(titles, "AUC"), append(values, *m.AUC)
	}
	return titles, values
}
