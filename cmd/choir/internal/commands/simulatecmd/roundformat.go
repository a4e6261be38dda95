package simulatecmd

import (
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/model/task"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/report"
)

// roundFormatter selects and formats the per-round metrics that apply to an experiment's task.
type roundFormatter struct {
	experiment simulate.Experiment
	loader     *dataset.Loader
}

// text formats the metrics of a round.
func (f roundFormatter) text(p simulate.Point) string {
	if hasOnlyLoss(p) {
		parts := []string{"loss " + format.Metric(p.Loss)}
		if p.Details != nil {
			for _, name := range evaluatorMetrics(*p.Details) {
				parts = append(parts, name+" "+format.Metric(p.Details.Metrics[name]))
			}
		}
		return strings.Join(parts, ", ")
	}
	if !f.classifies() {
		return "metrics are shown at the end"
	}
	if math.IsNaN(p.Accuracy) {
		return "not measured"
	}
	parts, values := report.OfRound(
		simulate.Measured{Accuracy: p.Accuracy, Loss: p.Loss, AUC: p.AUC})
	for i, v := range values {
		parts[i] += " " + metricOrDash(v)
	}
	if v, ok := f.metrics(p)[personalAccuracy]; ok {
		parts = slices.Insert(parts, 0, "personal accuracy "+format.Metric(v))
	}
	return strings.Join(parts, ", ")
}

// metrics returns the metrics of a round by name. Metrics that were not measured are NaN or absent.
func (f roundFormatter) metrics(p simulate.Point) map[string]float64 {
	metrics := map[string]float64{"updates": float64(p.Counted)}
	if p.Details != nil {
		maps.Copy(metrics, p.Details.Metrics)
		delete(metrics, "validation.loss") // logged with the result
	}
	if hasOnlyLoss(p) {
		metrics["loss"] = p.Loss
		return metrics
	}
	if !f.classifies() {
		return metrics
	}
	metrics["accuracy"], metrics["loss"] = p.Accuracy, p.Loss
	if p.AUC != nil {
		metrics["auc"] = *p.AUC
	}
	return metrics
}

// hasOnlyLoss reports whether a round was evaluated, but has no accuracy.
func hasOnlyLoss(p simulate.Point) bool { return math.IsNaN(p.Accuracy) && !math.IsNaN(p.Loss) }

// evaluatorMetrics returns the names of as many of an evaluator's metrics as fit on a line.
func evaluatorMetrics(rounds ...simulate.RoundDetails) []string {
	const maxShown = 5
	names := map[string]bool{}
	for _, d := range rounds {
		for name := range d.Metrics {
			if report.IsEvaluatorMetric(name) {
				names[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))[:min(len(names), maxShown)]
}

// classifies reports whether the experiment's task has an accuracy metric. Per-round metrics are
// shown only for such tasks.
func (f roundFormatter) classifies() bool {
	kind := f.labelKind()
	return kind == "" || slices.ContainsFunc(task.ByKind(kind).Figures(),
		func(m task.Figure) bool { return m.Key == "accuracy" })
}

// labelKind returns the kind of the schema's label, or "" if there is no schema.
func (f roundFormatter) labelKind() schemas.Kind {
	// Loading is cheap here, because the loader has already cached the rows.
	set, err := f.loader.LoadRows(f.experiment.DataToLoad(), f.experiment.Seeds[0])
	if err != nil {
		return ""
	}
	return set.LabelKind()
}
