package review

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/job/family"
	"choir.example/internal/kernel"
	"choir.example/internal/predict/forecast"
	"choir.example/model"
	"choir.example/model/task"
)

// maxLoss caps the squared error of a row. It corresponds to an error of 1,024 standard deviations.
const maxLoss = 1 << 20

// These constants are the smallest increases in mean loss that make one model count as worse than
// another.
const (
	minRelativeRise = .01  // 1% of the loss, which corresponds to a 0.5% increase in RMSE
	minEntropyRise  = 1e-4 // for cross entropy, in nats
	// minSquaredErrorRise is the smallest increase in squared error that counts as worse, as a
	// fraction of the label's variance. Smaller differences are beyond the precision of float32.
	minSquaredErrorRise = 1e-12
)

// Loss computes a model's loss for each row: the squared error for a numeric label, the logarithm
// of the item's rank for a recommender, the trainer's mean loss for a text, and otherwise the cross
// entropy. A model of totals is evaluated in its mix; see forecast.Public. A Loss is not safe for
// concurrent use.
type Loss struct {
	// Observe, if not nil, receives the model's outputs for the rows that Evaluate adds to a sum.
	Observe func(rows []schemas.Row, has [][]int32, outputs []float32)

	labelTask task.Task
	predictor task.Predictor
	mix       func(rows []schemas.Row, outputs []float32)
	stats     *schemas.Statistics
	outputs   int
	// unit is the standard deviation by which the errors of a numeric label are divided. It is 0
	// for other labels.
	unit float64
	// scored is true if the outputs are a trainer's scores of a text label.
	scored bool
	// adapter converts between the schema of the rows and the schema that the model was trained
	// with. It is nil if the two schemas are the same. Otherwise the `predictor` field also refers
	// to this adapter.
	adapter *schemaAdapter

	x, y, out, probabilities []float32
}

// NewLoss returns a Loss for the model m, whose outputs are computed by p. The model must have a
// prediction task (see task.OfModel). For a numeric label, errors are divided by the label's
// standard deviation, which is taken from the column statistics in `unit`. To compare several
// models, pass the same statistics for all of them.
func NewLoss(m *model.Model, p task.Predictor, unit *schemas.Statistics) (*Loss, error) {
	labelTask, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	l := &Loss{labelTask: labelTask, predictor: task.Outputs(labelTask, p), stats: m.Statistics,
		outputs: m.Network.Outputs(), scored: m.Schema.Problem() == schemas.Texts,
		mix: forecast.Public(m)}
	if m.Schema.LabelColumn().Kind == schemas.Numeric {
		l.unit = 1
		if _, stdDev := eval.LabelScale(unit); stdDev > 0 {
			l.unit = stdDev
		}
	}
	return l, nil
}

// Append computes each row's loss and appends it to `losses`. For a recommender, `has[i]` lists the
// items that the customer of row i already has. These items cannot be recommended (see
// task.LeaveOut). If the row's label is one of them, the row is not evaluated and its loss is NaN.
func (l *Loss) Append(losses []float32, rows []schemas.Row, has [][]int32) []float32 {
	return l.Evaluate(losses, rows, has, nil)
}

// Evaluate is like Append. If `sum` is not nil, Evaluate also adds the model's metrics on the rows
// to it.
func (l *Loss) Evaluate(
	losses []float32, rows []schemas.Row, has [][]int32, sum *model.Evaluation,
) []float32 {
	width := l.stats.Schema().Features()
	has = task.RuledOut(l.labelTask, has)
	for batch := range slices.Chunk(rows, family.ChunkRows(max(width, l.outputs))) {
		n, owned := len(batch), min(len(batch), len(has))
		l.x, l.y, l.out = resize(l.x, n*width), resize(l.y, n), resize(l.out, n*l.outputs)
		labelled := l.adapter.jobRows(batch)
		l.stats.RowFeatures(labelled, l.x)
		l.stats.RowLabels(labelled, l.y)
		l.Predict(batch, l.x, l.out)
		if sum != nil && l.Observe != nil {
			l.Observe(labelled, has[:owned], l.out)
		}
		task.LeaveOut(l.out, has[:owned])
		has = has[owned:]
		if sum != nil {
			sum.Add(l.labelTask.Measure(l.out, l.y))
		}
		for i, label := range l.y {
			losses = append(losses, float32(l.rowLoss(l.out[i*l.outputs:][:l.outputs], label)))
		}
	}
	return losses
}

// Predict writes the model's outputs for rows with the features x.
func (l *Loss) Predict(rows []schemas.Row, x, outputs []float32) {
	if l.adapter != nil {
		l.adapter.read(rows)
	}
	l.predictor.Predict(x, outputs)
	if l.adapter == nil { // an adapter mixes in the model's own schema
		l.mix(rows, outputs)
	}
}

// Form returns the task, the statistics and the number of outputs per row that Predict uses.
func (l *Loss) Form() (task.Task, *schemas.Statistics, int) {
	return l.labelTask, l.stats, l.outputs
}

func resize(v []float32, n int) []float32 { return slices.Grow(v[:0], n)[:n] }

// rowLoss returns the loss of one row. NaN outputs get the maximum loss.
func (l *Loss) rowLoss(outputs []float32, label float32) float64 {
	switch {
	case l.unit > 0:
		off := (l.stats.Value(outputs[0]) - l.stats.Value(label)) / l.unit
		return eval.CapLoss(off*off, maxLoss)
	case l.scored:
		sum, count := eval.BoundScore(outputs[schemas.LossOutput], outputs[schemas.CountOutput])
		return sum / float64(count)
	case len(outputs) == 1:
		return eval.CapLoss(eval.CrossEntropy(outputs, label), eval.MaxCrossEntropy)
	}
	right := outputs[int(label)]
	if l.stats.Schema().LabelColumn().Kind == schemas.ID {
		return logRank(outputs, right)
	}
	l.probabilities = resize(l.probabilities, len(outputs))
	entropy := max(float64(kernel.Softmax(l.probabilities, outputs)-right), 0)
	return eval.CapLoss(entropy, eval.MaxCrossEntropy)
}

// logRank returns a recommender's loss for one row: the logarithm of the correct item's rank.
// `right` is the correct item's score, and `scores` holds the scores of all items. The correct item
// is ranked below any item with an equal score. The result is NaN if the correct item was excluded
// from the recommendations.
//
// Rank is used instead of cross entropy because customers see only the order of items. Cross
// entropy could also favour the wrong model. For example, a new count-based model that was trained
// on few rows is underconfident, so its cross entropy is high. An outdated model could then appear
// better, although it ranks items far worse.
func logRank(scores []float32, right float32) float64 {
	switch {
	case math.IsInf(float64(right), -1):
		return math.NaN()
	case right <= unknownLogit || math.IsNaN(float64(right)):
		return eval.MaxCrossEntropy
	}
	rank := 0
	for _, z := range scores {
		if !(z < right) {
			rank++
		}
	}
	return math.Log(float64(rank))
}

// MinEffect returns the smallest increase in this loss that matters in practice.
func (l *Loss) MinEffect() eval.MinEffect {
	if l.unit > 0 {
		return eval.MinEffect{Relative: minRelativeRise, Absolute: minSquaredErrorRise}
	}
	return eval.MinEffect{Relative: minRelativeRise, Absolute: minEntropyRise}
}
