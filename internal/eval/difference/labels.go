package difference

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

// Labels sums the labels of a node's validation rows. It serves as both the task and the predictor
// of an evaluation, so that it can read the examples that the node has cached. It is not safe for
// concurrent use.
type Labels struct {
	task.Task
	stats *schemas.Statistics

	counts  []float64 // for each class
	squares float64   // of a standardised numeric label
	rows    float64
}

// NewLabels returns an empty sum.
func NewLabels(stats *schemas.Statistics) *Labels {
	l := &Labels{Task: task.ByKind(kindOf(stats)), stats: stats}
	if kindOf(stats) != schemas.Numeric {
		l.counts = make([]float64, max(stats.Schema().Classes(), 2))
	}
	return l
}

// Predict does nothing.
func (*Labels) Predict(_, _ []float32) {}

// Measure adds the labels y, and returns an empty evaluation.
func (l *Labels) Measure(_, y []float32) model.Evaluation {
	l.rows += float64(len(y))
	for _, label := range y {
		if l.counts != nil {
			l.counts[int(label)]++
		} else {
			l.squares += math.Pow(float64(label), 2)
		}
	}
	return model.Evaluation{}
}

// Errors returns the errors of the constant prediction that the job's statistics imply. If these
// lack the classes' shares, it uses the node's own. e is any model's evaluation on the same rows.
func (l *Labels) Errors(e *model.Evaluation) Errors {
	if l.counts == nil {
		_, squared := l.Task.(squaredErrors).MeanSquaredErrors(e)
		return Errors{squared / labelVariance(l.stats), l.squares / l.rows}
	}
	shares := l.stats.LabelShares()
	if shares == nil {
		for _, n := range l.counts {
			shares = append(shares, n/l.rows)
		}
	}
	errors := Errors{Metric: chanceAUC, Loss: crossEntropy(l.counts, shares) / l.rows}
	if kindOf(l.stats) == schemas.Category {
		commonest := slices.Index(shares, slices.Max(shares))
		errors.Metric = 1 - l.counts[commonest]/float64(e.Examples)
	}
	return errors
}

// crossEntropy returns the total loss of predicting the shares for classes with the given counts.
func crossEntropy(counts, shares []float64) (loss float64) {
	for class, n := range counts {
		loss += n * min(-math.Log(shares[class]), eval.MaxCrossEntropy)
	}
	return loss
}
