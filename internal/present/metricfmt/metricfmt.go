// Package metricfmt formats the metrics of an evaluation as text and JSON, for any kind of label.
package metricfmt

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// Quality holds the metrics from one evaluation of a model. It is encoded in JSON as an object that
// maps metric keys to values.
type Quality struct {
	// Examples is the number of examples that were evaluated, and Nodes is the number of nodes that
	// evaluated them. Nodes is 0 for a public data set.
	Examples, Nodes float64
	Figures         []*choirv1.Figure
	Reported        []*choirv1.Figure // custom metrics reported by external trainers
}

// Of converts a coordinator's aggregated evaluation to a Quality. If no examples were evaluated,
// the result contains only the metrics that external trainers reported.
func Of(e *choirv1.EvaluationSum) Quality {
	if e.GetExamples() == 0 { // a masked network's training rounds have figures without a row count
		return Quality{Figures: e.GetFigures(), Reported: e.GetReported()}
	}
	return Quality{Examples: float64(e.Examples), Nodes: float64(e.Nodes), Figures: e.Figures,
		Reported: e.Reported}
}

// MarshalJSON encodes the metrics as an object indexed by metric key. A built-in metric overrides a
// trainer's metric with the same key.
func (q Quality) MarshalJSON() ([]byte, error) {
	all := map[string]float64{}
	for _, f := range q.Reported {
		all[f.Key] = float64(f.Millionths) / 1e6
	}
	if q.Examples > 0 {
		all["examples"], all["nodes"] = q.Examples, q.Nodes
	}
	for _, f := range q.Figures {
		all[f.Key] = float64(f.Millionths) / 1e6
	}
	return json.Marshal(all)
}

// First returns the primary metric, or nil if nothing was measured.
func (q Quality) First() *choirv1.Figure {
	if len(q.Figures) == 0 {
		return nil
	}
	return q.Figures[0]
}

// Others formats all metrics except the primary one, such as "macro F1 0.871, cross entropy 0.512".
func (q Quality) Others() string { return List(q.Figures[min(1, len(q.Figures)):]) }

// List formats metrics with their titles.
func List(metrics []*choirv1.Figure) string {
	var each []string
	for _, f := range metrics {
		each = append(each, f.Title+" "+Text(f))
	}
	return strings.Join(each, ", ")
}

// OfTrainers formats the custom metrics of external trainers, such as "f1 0.871, train.loss 0.512".
func (q Quality) OfTrainers() string {
	var each []string
	for _, f := range q.Reported {
		each = append(each, f.Key+" "+Text(f))
	}
	return strings.Join(each, ", ")
}

// Text formats a metric's value, such as "0.931". It returns "" if f is nil.
func Text(f *choirv1.Figure) string {
	if f == nil {
		return ""
	}
	return format.Metric(float64(f.Millionths) / 1e6)
}

// Pair formats two metrics for a message that compares them. It uses enough digits to tell unequal
// values apart.
func Pair(a, b *choirv1.Figure) (string, string) {
	if a == nil || b == nil {
		return Text(a), Text(b)
	}
	return format.MetricPair(float64(a.Millionths)/1e6, float64(b.Millionths)/1e6)
}

// Better reports whether metric `a` is better than metric `b`, after rounding both to four
// decimals. A nil metric is worse than any other. Use Pair to print the two metrics.
func Better(a, b *choirv1.Figure) bool {
	if a == nil || b == nil || a.Key != b.Key {
		return a != nil && b == nil
	}
	rounded := func(f *choirv1.Figure) float64 { return math.Round(float64(f.Millionths) / 100) }
	return rounded(a) != rounded(b) && rounded(a) > rounded(b) != a.Lower
}

// WorseThanMean is the warning for a regression model whose R² is negative.
const WorseThanMean = "warning: R² is below 0, so always predicting the mean would be better. " +
	"Try training longer, or removing longTail from the label if it is set. In a private job, " +
	"narrow the label's range"

// Miscalibrated returns a warning if a differentially private model's predictions are too high or
// too low on average, and "" otherwise. `ratio` is the mean prediction divided by the mean label.
func Miscalibrated(ratio float64) string {
	if math.Abs(ratio-1) <= .15 {
		return ""
	}
	return fmt.Sprintf("warning: the mean prediction is %s times the mean label. If the job sets "+
		"\"clip\" or \"clipping: plain\", remove that setting. Otherwise, use more rows, a larger "+
		"epsilon, or a narrower range for a numeric label", format.Metric(ratio))
}

// SyntheticNote explains the metrics of a private job that has no public validation set.
const SyntheticNote = "metrics on synthetic rows show how close a variant is to float32, not how " +
	"good the model is"
