package eval

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// MeanRatioKey and MeanRatioTitle identify the mean ratio, which is the mean prediction divided by
// the mean label. It shows whether a model is calibrated on average. Other metrics can miss this:
// AUC does not measure calibration, and the expected calibration error is always small for a rare
// label.
const MeanRatioKey, MeanRatioTitle = "mean_ratio", "mean answer over mean label"

// HasMeanRatio reports whether MeanRatio is meaningful for a schema. The label must be a boolean,
// or a number that is never negative.
func HasMeanRatio(s *schemas.Schema) bool {
	label := s.LabelColumn()
	return label.Kind == schemas.Boolean || label.Kind == schemas.Numeric && label.Min >= 0
}

// MeanRatio returns the mean prediction divided by the mean of the targets y. ok is false unless
// HasMeanRatio is true for the schema and the mean label is above 0.
func MeanRatio(stats *schemas.Statistics, outputs, y []float32) (ratio float64, ok bool) {
	if stats == nil || len(y) == 0 || !HasMeanRatio(stats.Schema()) {
		return 0, false
	}
	label, width := stats.Schema().LabelColumn(), len(outputs)/len(y)
	var predicted, labels float64
	for i, target := range y {
		switch z := outputs[i*width]; {
		case label.Kind == schemas.Boolean && width == 1:
			predicted, labels = predicted+Probability(z), labels+float64(target)
		case label.Kind == schemas.Numeric:
			predicted, labels = predicted+stats.Value(z), labels+stats.Value(target)
		}
	}
	return predicted / labels, labels > 0 && !math.IsNaN(predicted)
}

// MeanRatioOfRows is like MeanRatio, but computes the predictions for the rows itself. It calls the
// `predict` function, which must write `width` outputs for each row.
func MeanRatioOfRows(
	predict func(x, outputs []float32), width int, stats *schemas.Statistics, rows []schemas.Row,
) (ratio float64, ok bool) {
	const batchSize = 256 // Rows are converted to features in batches, to limit memory use.
	outputs, y := make([]float32, len(rows)*width), make([]float32, 0, len(rows))
	for batch := range slices.Chunk(rows, batchSize) {
		x, targets := stats.Matrix(batch)
		predict(x, outputs[len(y)*width:][:len(batch)*width])
		y = append(y, targets...)
	}
	return MeanRatio(stats, outputs, y)
}
