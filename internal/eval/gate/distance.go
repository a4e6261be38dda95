package gate

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

// HasDistance reports whether the quality gate compares a variant's predictions with the full
// model's (see Distance) for models with schema s. s may be nil. The result is false for
// recommenders. Their output is a ranking of items, which their metric already measures.
func HasDistance(s *schemas.Schema) bool {
	return s != nil && s.LabelColumn().Kind != schemas.ID && s.Problem() != schemas.Texts
}

const (
	// maxRecorded is the maximum number of float32 values that a Recorder stores (2 MiB).
	maxRecorded = 1 << 19
	// maxMagnitude caps the absolute value of a prediction, in standard deviations of the label.
	maxMagnitude = 64
)

// Recorder wraps a predictor and stores its predictions, up to a size limit, so that two models can
// be compared with DistanceBetween. It stores class probabilities, or numeric values with the
// bounds of their prediction intervals. It stores nothing for a recommender. It is not safe for
// concurrent use.
type Recorder struct {
	task.Predictor
	width    int
	rowsLeft int // number of rows that can still be stored
	// numeric holds the column statistics needed to convert a regression model's outputs to label
	// values. It is nil for other models.
	numeric     *schemas.Statistics
	predictions []float32
}

// NewRecorder returns a Recorder that wraps p, a predictor for the model m. m.Statistics must not
// be nil.
func NewRecorder(m *model.Model, p task.Predictor) *Recorder {
	l, s := &Recorder{Predictor: p, width: m.Network.Outputs()}, m.Statistics.Schema()
	if HasDistance(s) {
		l.rowsLeft = maxRecorded / l.width
	}
	if s.LabelColumn().Kind == schemas.Numeric {
		l.numeric = m.Statistics
	}
	return l
}

// Predict implements task.Predictor.
func (l *Recorder) Predict(x, outputs []float32) {
	l.Predictor.Predict(x, outputs)
	rows, from := min(len(outputs)/l.width, l.rowsLeft), len(l.predictions)
	l.predictions, l.rowsLeft = append(l.predictions, outputs[:rows*l.width]...), l.rowsLeft-rows
	if l.numeric != nil {
		toValues(l.predictions[from:], l.numeric)
		return
	}
	for row := range slices.Chunk(l.predictions[from:], l.width) {
		eval.ToProbabilities(row)
		for i, p := range row {
			row[i] = finite(float64(p))
		}
	}
}

// toValues converts a regression model's raw outputs in place to predicted label values. Each value
// is expressed as a number of standard deviations from the label's mean.
func toValues(outputs []float32, stats *schemas.Statistics) {
	mean, deviation := eval.LabelScale(stats)
	deviation = max(deviation, math.SmallestNonzeroFloat32)
	for i, z := range outputs {
		outputs[i] = finite(min(max((stats.Value(z)-mean)/deviation, -maxMagnitude), maxMagnitude))
	}
}

// finite converts x to float32. It maps NaN to maxMagnitude, which is far from any normal
// prediction.
func finite(x float64) float32 {
	if math.IsNaN(x) {
		return maxMagnitude
	}
	return float32(x)
}

// Distance holds the sums that measure how far a variant's predictions are from the full model's.
// The sums can be aggregated across nodes.
type Distance struct {
	rows          float64
	sums          []float64 // sum of the full model's predictions, per output
	squares       float64   // sum of the squares of the full model's predictions
	squaredErrors float64   // sum of squared differences between the two models' predictions
}

// DistanceBetween compares the predictions of two models. Both must have predicted the same rows in
// the same order.
func DistanceBetween(full, variant *Recorder) Distance {
	d := Distance{rows: float64(len(full.predictions) / full.width),
		sums: make([]float64, full.width)}
	for i, prediction := range full.predictions {
		a, b := float64(prediction), float64(maxMagnitude)
		if i < len(variant.predictions) {
			b = float64(variant.predictions[i])
		}
		d.sums[i%full.width] += a
		// The float64 conversion stops the compiler from using a fused multiply-add, which would
		// round differently on some processors.
		d.squares += float64(a * a)
		d.squaredErrors += float64((a - b) * (a - b))
	}
	return d
}

// minVariance is a floor on the variance, so that rounding errors do not dominate the distance if
// the full model's predictions are constant.
const minVariance = 1e-10

// Unexplained measures how far the variant's predictions are from the full model's, as 1 − R²,
// capped at 1. This is the mean squared difference between the two models' predictions, divided by
// the variance of the full model's predictions. A variant that always predicts the same value
// therefore scores 1, the worst result, even if the label is rare.
func (d Distance) Unexplained() float64 {
	if d.squaredErrors == 0 {
		return 0
	}
	return min(d.squaredErrors/max(d.totalSquares(), minVariance*d.rows), 1)
}

// totalSquares returns the sum of the squared deviations of the full model's predictions from their
// means.
func (d Distance) totalSquares() float64 {
	total := d.squares
	for _, sum := range d.sums {
		total -= sum * sum / d.rows
	}
	return total
}

// minRows is the minimum number of rows for a meaningful estimate of the predictions' variance.
const minRows = 10

// Millionths returns d.Unexplained() in millionths, the unit that the Violation function expects. A
// result of 0 means that there are too few rows to measure the distance. A measured distance is
// therefore never reported as less than 1.
func (d Distance) Millionths() uint32 {
	if d.rows < minRows {
		return 0
	}
	return uint32(max(math.Round(d.Unexplained()*million), 1))
}

// Means returns the mean squared difference between the two models' predictions, and the variance
// of the full model's. Both are 0 if there are too few rows.
func (d Distance) Means() (deviation, spread float64) {
	if d.rows < minRows {
		return 0, 0
	}
	return d.squaredErrors / d.rows, max(d.totalSquares()/d.rows, minVariance)
}

// DistanceOfMeans is Millionths for the results of Means, averaged over nodes.
func DistanceOfMeans(deviation, spread float64) uint32 {
	if spread <= 0 {
		return 0
	}
	return uint32(min(max(math.Round(deviation/spread*million), 1), million))
}
