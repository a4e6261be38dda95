package gate

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

// Compares reports whether the answers for a schema have a distance. Those of a recommender do not:
// they are an order of a few items among thousands, which its metric judges. s may be nil.
func Compares(s *schemas.Schema) bool { return s != nil && s.LabelColumn().Kind != schemas.ID }

const (
	// mostAnswers is how many numbers a Listener keeps: 2 MiB.
	mostAnswers = 1 << 19
	// farthest is the largest magnitude of an answer, in deviations of the label.
	farthest = 64
)

// Listener is a predictor that keeps the first answers of another: probabilities, or values and the
// ends of their windows. It keeps none of a recommender. It is not safe for concurrent use.
type Listener struct {
	task.Predictor
	width   int
	room    int                 // rows that it still keeps
	numeric *schemas.Statistics // nil unless the label is a number
	answers []float32
}

// Listen returns a listener to a predictor of a model, which has statistics.
func Listen(m *model.Model, p task.Predictor) *Listener {
	l, s := &Listener{Predictor: p, width: m.Network.Outputs()}, m.Statistics.Schema()
	if Compares(s) {
		l.room = mostAnswers / l.width
	}
	if s.LabelColumn().Kind == schemas.Numeric {
		l.numeric = m.Statistics
	}
	return l
}

// Predict implements task.Predictor.
func (l *Listener) Predict(x, outputs []float32) {
	l.Predictor.Predict(x, outputs)
	rows, from := min(len(outputs)/l.width, l.room), len(l.answers)
	l.answers, l.room = append(l.answers, outputs[:rows*l.width]...), l.room-rows
	if l.numeric != nil {
		toValues(l.answers[from:], l.numeric)
		return
	}
	for row := range slices.Chunk(l.answers[from:], l.width) {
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
		outputs[i] = finite(min(max((stats.Value(z)-mean)/deviation, -farthest), farthest))
	}
}

// finite puts an answer that is no number far from all others.
func finite(x float64) float32 {
	if math.IsNaN(x) {
		return farthest
	}
	return float32(x)
}

// Distance holds the sums from which it follows how far a variant's answers are from the full
// model's. The sums of nodes add up.
type Distance struct {
	rows    float64
	sums    []float64 // of the full model's answers, for each output
	squares float64   // of the full model's answers
	errors  float64   // squared differences of the two models' answers
}

// Between compares the answers of two models to the same rows, in the same order.
func Between(full, variant *Listener) Distance {
	d := Distance{rows: float64(len(full.answers) / full.width), sums: make([]float64, full.width)}
	for i, answer := range full.answers {
		a, b := float64(answer), float64(farthest)
		if i < len(variant.answers) {
			b = float64(variant.answers[i])
		}
		d.sums[i%full.width] += a
		d.squares += float64(a * a) // a product of its own: a fused operation would round otherwise
		d.errors += float64((a - b) * (a - b))
	}
	return d
}

// leastVariance keeps rounding from counting against a model whose answers are all the same.
const leastVariance = 1e-10

// Share returns the squared differences as a share of the variance of the full model's answers, at
// most 1. That is 1 − R². It is 1 for any constant variant, however rare the label is.
func (d Distance) Share() float64 {
	if d.errors == 0 {
		return 0
	}
	spread := d.squares
	for _, sum := range d.sums {
		spread -= sum * sum / d.rows
	}
	return min(d.errors/max(spread, leastVariance*d.rows), 1)
}

// fewestRows is the number of rows from which the variance of answers means something.
const fewestRows = 10

// Millionths returns the share as gates take it: at least 1, or 0 if there are too few rows.
func (d Distance) Millionths() uint32 {
	if d.rows < fewestRows {
		return 0
	}
	return uint32(max(math.Round(d.Share()*whole), 1))
}
