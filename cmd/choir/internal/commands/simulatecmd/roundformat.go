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
	if f.labelKind() == schemas.Text && !math.IsNaN(p.Loss) {
		return "loss " + format.Metric(p.Loss)
	}
	if !f.classifies() {
		return "metrics are shown at the end"
	}
	if math.IsNaN(p.Accuracy) {
		return "not measured"
	}
	// Show only the loss if there is no accuracy. External trainers are not required to report one.
	if p.Accuracy == 0 && p.AUC == nil {
		return "loss " + format.Metric(p.Loss)
	}
	parts, values := report.OfRound(
		simulate.Measured{Accuracy: p.Accuracy, Loss: p.Loss, AUC: p.AUC})
	for i, v := range values {
		parts[i] += " " + format.Metric(v)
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
	if f.labelKind() == schemas.Text {
		metrics["loss"] = p.Loss
	}
	if !f.classifies() {
		return metrics
	}
	metrics["accuracy"], metrics["loss"] = p.Accuracy, p.Loss
	if p.AUC != nil {
		metrics["auc"] = *p.AUC
	} else if p.Accuracy == 0 && f.experiment.Trainer.IsSet() {
		delete(metrics, "accuracy")
	}
	return metrics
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
	set, err := f.loader.LoadRows(f.experiment.Data, f.experiment.Seeds[0])
	if err != nil {
		return ""
	}
	return set.LabelKind()
}
