package task

import (
	"math"

	"choir.example/internal/eval"
	"choir.example/model"
)

// A trainer with its own data measures the model itself. Its evaluation has the form of one with two
// classes, whose sums are zero except for these marks. Each counts nodes, so that a masked sum shows
// whether any node has set it. A mark is stored as the confidence of a low bin without examples,
// which no measured evaluation has.
const (
	withoutCorrect = 1 + iota // the evaluator does not count correct predictions
	withoutLoss               // it reports no loss, or one that is out of range
	largeLoss                 // the mean loss is above eval.MaxCrossEntropy

	reportedSums = 2*2 + 3*confidenceBins
)

// The range of a trainer's loss. MaxReportedLossSum limits the mean times a node's examples, and is
// what a masked evaluation can hold.
const (
	MaxReportedLoss    = 1e6
	MaxReportedLossSum = 1 << 26
)

// Reported returns the evaluation of a trainer with its own data. `correct` is negative if the
// evaluator does not count correct predictions, and the mean loss is NaN if it has none. Those
// metrics, and a loss that is out of range, are Unknown in every sum that includes the result.
func Reported(examples, correct int, loss float64) model.Evaluation {
	e := model.Evaluation{Examples: int64(examples), Correct: int64(max(correct, 0))}
	if examples == 0 {
		return e
	}
	mark := func(which int) {
		if e.Sums == nil {
			e.Sums = make([]int64, reportedSums)
		}
		sumsOfCategory(e.Sums).confidence[which] = 1
	}
	if correct < 0 {
		mark(withoutCorrect)
	}
	sum := loss * float64(examples)
	if math.IsNaN(loss) || loss < 0 || loss > MaxReportedLoss || sum > MaxReportedLossSum {
		mark(withoutLoss)
		return e
	}
	e.Loss = int64(sum * eval.LossUnit)
	if loss > eval.MaxCrossEntropy {
		mark(largeLoss)
	}
	return e
}

func hasMark(e *model.Evaluation, which int) bool {
	if len(e.Sums) != reportedSums || which < withoutCorrect || which > largeLoss {
		return false
	}
	s := sumsOfCategory(e.Sums)
	return s.examples[which] == 0 && s.confidence[which] > 0
}

// OmitsLoss reports whether a trainer's loss is missing from an evaluation.
func OmitsLoss(e *model.Evaluation) bool { return hasMark(e, withoutLoss) }

// WithoutMarks returns a trainer's evaluation as protocol 6 can express it. That has no examples if
// the loss is missing or large.
func WithoutMarks(e model.Evaluation) model.Evaluation {
	switch {
	case hasMark(&e, withoutLoss) || hasMark(&e, largeLoss):
		return model.Evaluation{Reported: e.Reported}
	case hasMark(&e, withoutCorrect):
		e.Sums = nil
	}
	return e
}

// isLossInRange reports whether the loss sum is possible for at most `limit` examples.
func isLossInRange(e *model.Evaluation, limit int64) bool {
	if hasMark(e, largeLoss) && e.Examples > 0 {
		return e.Loss >= 0 && e.Loss <= limit<<26 && e.Loss/e.Examples <= MaxReportedLoss*eval.LossUnit
	}
	return e.Loss >= 0 && e.Loss <= e.Examples<<26
}

// Primary returns the index of the metric by which a model is compared, given its Values. It is the
// first, except that the loss takes the place of an accuracy that trainers do not report.
func Primary(t Task, values []int64) int {
	if _, ok := t.(multiclassTask); ok && len(values) > 0 && values[0] == Unknown {
		return len(values) - 1
	}
	return 0
}

// LacksLoss is OmitsLoss for an evaluation's Values.
func LacksLoss(t Task, values []int64) bool {
	_, ok := t.(multiclassTask)
	return ok && len(values) > 0 && values[len(values)-1] == Unknown
}
