package report

import (
	"cmp"
	"maps"
	"slices"

	"choir.example/simulate"
)

// Rounds returns the run's points for a CSV file. It adds the final model's metrics to that model's
// round, and the warnings that belong to no round to the last one.
func (r *Run) Rounds() []simulate.Point {
	points, rounds := slices.Concat(r.initialPoint(), r.Points), map[string][]int{}
	late := slices.DeleteFunc(r.warnings(rounds), func(w string) bool { return rounds[w] != nil })
	for i, p := range points {
		d := *cmp.Or(p.Details, &simulate.RoundDetails{Round: p.Round})
		if i == len(points)-1 {
			d.Warnings = slices.Concat(d.Warnings, late)
		}
		if p.Round == cmp.Or(r.Result.ReleasedRound, r.Result.Rounds) {
			metrics := r.taskMetrics()
			maps.Copy(metrics, d.Metrics)
			d.Metrics = metrics
		}
		points[i].Details = &d
	}
	return points
}

// initialPoint returns the point of round 0, if the run evaluated its initial model.
func (r *Run) initialPoint() []simulate.Point {
	f := r.Result
	if len(f.Series) == 0 || f.Series[0].Round != 0 {
		return nil
	}
	p := f.Point(f.Series[0])
	if len(f.Details) > 0 && f.Details[0].Round == 0 {
		p.Details = &f.Details[0]
	}
	return []simulate.Point{p}
}

// taskMetrics returns the final model's metrics other than those that every point has.
func (r *Run) taskMetrics() map[string]float64 {
	metrics := map[string]float64{}
	for name, value := range r.Result.Figures {
		if name != "log_loss" && !slices.Contains(measuredNames, name) {
			metrics[name] = value
		}
	}
	return metrics
}

// lacksCurves reports whether evaluation.every would give the run more curves.
func (r *Run) lacksCurves() bool {
	if r.Experiment.Evaluation.Every != 0 || r.Result.Rounds < 2 {
		return false
	}
	for name := range r.taskMetrics() {
		if rounds, _ := r.series(name); len(rounds) == 0 {
			return true
		}
	}
	rounds, _ := r.series(personalAccuracy)
	return len(rounds) == 1
}
