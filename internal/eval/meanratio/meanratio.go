// Package meanratio measures whether a model's answers are right on average: its mean answer over
// the mean label. AUC cannot tell, and for a rare label the calibration error is small either way.
package meanratio

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Key and Title name the figure for programs and for people.
const Key, Title = "mean_ratio", "mean answer over mean label"

// Covers reports whether a schema's label has the ratio: a boolean, or a number that is never
// negative.
func Covers(s *schemas.Schema) bool {
	label := s.LabelColumn()
	return label.Kind == schemas.Boolean || label.Kind == schemas.Numeric && label.Min >= 0
}

// Of returns the ratio for examples with these outputs and targets. ok is false unless the label
// has the ratio, and the mean label is above 0.
func Of(stats *schemas.Statistics, outputs, y []float32) (ratio float64, ok bool) {
	if stats == nil || len(y) == 0 || !Covers(stats.Schema()) {
		return 0, false
	}
	label, width := stats.Schema().LabelColumn(), len(outputs)/len(y)
	var answers, labels float64
	for i, target := range y {
		switch z := outputs[i*width]; {
		case label.Kind == schemas.Boolean && width == 1:
			answers, labels = answers+model.Probability(z), labels+float64(target)
		case label.Kind == schemas.Numeric:
			answers, labels = answers+stats.Value(z), labels+stats.Value(target)
		}
	}
	return answers / labels, labels > 0 && !math.IsNaN(answers)
}

// OfRows is Of for a model and rows of its schema.
func OfRows(m *model.Model, rows []schemas.Row) (ratio float64, ok bool) {
	if !Covers(m.Schema) {
		return 0, false
	}
	const batch = 256 // the features of all rows may be large
	p, width := m.Predictor(), m.Network.Outputs()
	outputs, y := make([]float32, len(rows)*width), make([]float32, 0, len(rows))
	for from := 0; from < len(rows); from += batch {
		to := min(from+batch, len(rows))
		x, targets := m.Statistics.Matrix(rows[from:to])
		p.Predict(x, outputs[from*width:to*width])
		y = append(y, targets...)
	}
	return Of(m.Statistics, outputs, y)
}
