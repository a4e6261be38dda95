package gate

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

// HasDistance reports whether the predictions for a schema have a distance. A recommender's do not:
// they rank a few items among thousands, which its metric covers. s may be nil.
func HasDistance(s *schemas.Schema) bool { return s != nil && s.LabelColumn().Kind != schemas.ID }

const (
	// maxRecorded is how many numbers a Recorder keeps: 2 MiB.
	maxRecorded = 1 << 19
	// maxMagnitude is the largest magnitude of a prediction, in deviations of the label.
	maxMagnitude = 64
)

// Recorder is a predictor that keeps the first predictions of another: probabilities, or values and
// the ends of their windows. It keeps none of a recommender. It is not safe for concurrent use.
type Recorder struct {
	task.Predictor
	width       int
	rowsLeft    int                 // rows that it still keeps
	numeric     *schemas.Statistics // nil unless the label is a number
	predictions []float32
}

// NewRecorder returns a recorder for a predictor of a model, which has statistics.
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

// toValues converts outputs to the values that nodes serve, in deviations from the label's mean.
func toValues(outputs []float32, stats *schemas.Statistics) {
	mean, deviation := eval.LabelScale(stats)
	deviation = max(deviation, math.SmallestNonzeroFloat32)
	for i, z := range outputs {
		outputs[i] = finite(min(max((stats.Value(z)-mean)/deviation, -maxMagnitude), maxMagnitude))
	}
}

// finite puts a prediction that is no number far from all others.
func finite(x float64) float32 {
	if math.IsNaN(x) {
		return maxMagnitude
	}
	return float32(x)
}

// Distance holds the sums from which it follows how far a variant's predictions are from the full
// model's. The sums of nodes add up.
type Distance struct {
	rows          float64
	sums          []float64 // of the full model's predictions, for each output
	squares       float64   // of the full model's predictions
	squaredErrors float64   // squared differences of the two models' predictions
}

// DistanceBetween compares the predictions of two models to the same rows, in the same order.
func DistanceBetween(full, variant *Recorder) Distance {
	d := Distance{rows: float64(len(full.predictions) / full.width),
		sums: make([]float64, full.width)}
	for i, prediction := range full.predictions {
		a, b := float64(prediction), float64(maxMagnitude)
		if i < len(variant.predictions) {
			b = float64(variant.predictions[i])
		}
		d.sums[i%full.width] += a
		d.squares += float64(a * a) // a product of its own: a fused operation would round otherwise
		d.squaredErrors += float64((a - b) * (a - b))
	}
	return d
}

// minVariance keeps rounding from counting against a model whose predictions are all the same.
const minVariance = 1e-10

// Unexplained returns the squared differences as a share of the variance of the full model's
// predictions, at most 1. That is 1 − R². It is 1 for any constant variant, however rare the label
// is.
func (d Distance) Unexplained() float64 {
	if d.squaredErrors == 0 {
		return 0
	}
	totalSquares := d.squares
	for _, sum := range d.sums {
		totalSquares -= sum * sum / d.rows
	}
	return min(d.squaredErrors/max(totalSquares, minVariance*d.rows), 1)
}

// minRows is the number of rows from which the variance of predictions means something.
const minRows = 10

// Millionths returns the share as gates take it: at least 1, or 0 if there are too few rows.
func (d Distance) Millionths() uint32 {
	if d.rows < minRows {
		return 0
	}
	return uint32(max(math.Round(d.Unexplained()*million), 1))
}
