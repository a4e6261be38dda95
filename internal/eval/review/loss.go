package review

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/kernel"
	"choir.example/model/task"
)

const (
	// maxEntropy is the largest cross entropy of a row in nat, as in an evaluation.
	maxEntropy = 64
	// maxLoss is the largest squared error of a row: that of 1,024 deviations.
	maxLoss = 1 << 20
)

// Loss computes a model's loss row by row: the squared error for a numeric label, the logarithm
// of the item's rank for a recommender, and otherwise the cross entropy. It is not for concurrent use.
type Loss struct {
	judge     task.Task
	predictor task.Predictor
	stats     *schemas.Statistics
	outputs   int
	unit      float64 // of a numeric label's errors; 0 for other labels
	older     *older  // the predictor, if the model's schema is not that of the rows

	x, y, out, shares []float32
}

// NewLoss returns the loss of a model that has a task, and whose outputs p gives. Errors of a
// numeric label count in its deviations according to unit. So models that are compared need the
// same unit, whatever their own statistics are.
func NewLoss(m *model.Model, p task.Predictor, unit *schemas.Statistics) (*Loss, error) {
	judge, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	l := &Loss{judge: judge, predictor: task.Outputs(judge, p), stats: m.Statistics,
		outputs: m.Network.Outputs()}
	if m.Schema.LabelColumn().Kind == schemas.Numeric {
		l.unit = deviation(unit)
	}
	return l, nil
}

// deviation returns that of a numeric label, or 1 if it has none.
func deviation(stats *schemas.Statistics) float64 {
	mean := stats.Value(0)
	if d := max(stats.Value(1)-mean, mean-stats.Value(-1)); d > 0 {
		return d
	}
	return 1
}

// Append appends the loss of each row. It is NaN for a row that does not count, because its owner
// has the item already. For has see task.LeaveOut.
func (l *Loss) Append(losses []float32, rows []schemas.Row, has [][]int32) []float32 {
	return l.Evaluate(losses, rows, has, nil)
}

// Evaluate is Append that also adds the rows to an evaluation, unless that is nil.
func (l *Loss) Evaluate(
	losses []float32, rows []schemas.Row, has [][]int32, sum *model.Evaluation,
) []float32 {
	width := l.stats.Schema().Features()
	has = task.RuledOut(l.judge, has)
	for batch := range slices.Chunk(rows, family.ChunkRows(max(width, l.outputs))) {
		n, owned := len(batch), min(len(batch), len(has))
		l.x, l.y, l.out = resize(l.x, n*width), resize(l.y, n), resize(l.out, n*l.outputs)
		l.stats.RowFeatures(batch, l.x)
		l.stats.RowLabels(batch, l.y)
		if l.older != nil {
			l.older.read(batch)
		}
		l.predictor.Predict(l.x, l.out)
		task.LeaveOut(l.out, has[:owned])
		has = has[owned:]
		if sum != nil {
			sum.Add(l.judge.Measure(l.out, l.y))
		}
		for i, label := range l.y {
			losses = append(losses, float32(l.of(l.out[i*l.outputs:][:l.outputs], label)))
		}
	}
	return losses
}

func resize(v []float32, n int) []float32 { return slices.Grow(v[:0], n)[:n] }

// of returns the loss of one row. Outputs that are no numbers have the largest.
func (l *Loss) of(outputs []float32, label float32) float64 {
	switch {
	case l.unit > 0:
		off := (l.stats.Value(outputs[0]) - l.stats.Value(label)) / l.unit
		return atMost(off*off, maxLoss)
	case len(outputs) == 1:
		return atMost(model.CrossEntropy(outputs, label), maxEntropy)
	}
	right := outputs[int(label)]
	if l.stats.Schema().LabelColumn().Kind == schemas.ID {
		return logRank(outputs, right)
	}
	l.shares = resize(l.shares, len(outputs))
	return atMost(max(float64(kernel.Softmax(l.shares, outputs)-right), 0), maxEntropy)
}

// logRank returns the logarithm of a score's rank, with ties against it; NaN if it is left out.
// Customers see only the order of items. Counts of few rows give timid probabilities, so by cross
// entropy they would lose to an outdated model that ranks far worse.
func logRank(scores []float32, right float32) float64 {
	switch {
	case math.IsInf(float64(right), -1):
		return math.NaN()
	case right <= never || math.IsNaN(float64(right)):
		return maxEntropy
	}
	rank := 0
	for _, z := range scores {
		if !(z < right) {
			rank++
		}
	}
	return math.Log(float64(rank))
}

// atMost returns most for NaN.
func atMost(x, most float64) float64 {
	if x < most {
		return x
	}
	return most
}

// Compare returns an empty comparison for losses of this kind.
func (l *Loss) Compare() Comparison {
	if l.unit > 0 {
		return Comparison{least: leastSquare}
	}
	return Comparison{least: leastEntropy}
}
