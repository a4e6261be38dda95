package task

import (
	"fmt"
	"math"
	"math/big"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/job/family"
	"choir.example/model"
)

// textTask is the task for a text label. The model's outputs are not predictions: they are the loss
// sum and the count with which its trainer scored each row; see schemas.LossOutput.
//
// The metric is the sum of all losses divided by the sum of all counts. Evaluation.Loss adds up
// each row's own mean instead, so that rows remain the unit of statistical comparisons.
type textTask struct{}

func newTextTask(*schemas.Schema, *schemas.Statistics) (Task, error) { return textTask{}, nil }

// These constants index Evaluation.Sums for a text label. The loss takes two sums, because one row
// may add at most maxSumPerExample to each.
const (
	sumWholeLoss    = iota // in nats
	sumLossFraction        // in units of 1/eval.LossUnit nats
	sumCounts
	textSums
)

// Measure adds up the rows' scores. It ignores the values of y.
func (textTask) Measure(outputs, y []float32) (e model.Evaluation) {
	if len(y) == 0 {
		return e
	}
	e.Examples, e.Sums = int64(len(y)), make([]int64, textSums)
	for i := range y {
		row := outputs[i*len(outputs)/len(y):]
		sum, count := eval.BoundScore(row[schemas.LossOutput], row[schemas.CountOutput])
		units := int64(math.RoundToEven(sum * eval.LossUnit))
		e.Loss += units / count
		e.Sums[sumWholeLoss] += units / eval.LossUnit
		e.Sums[sumLossFraction] += units % eval.LossUnit
		e.Sums[sumCounts] += count
	}
	return e
}

// Check returns an error if the totals exceed the bounds of eval.BoundScore.
func (textTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	n := e.Examples
	switch {
	case len(e.Positives) > 0 || len(e.Negatives) > 0 || e.Correct != 0:
		return fmt.Errorf("unexpected classification results for a text label")
	case n == 0 && len(e.Sums) == 0:
		return nil
	case len(e.Sums) != textSums:
		return fmt.Errorf("got %d metric sums; expected %d", len(e.Sums), textSums)
	}
	whole, fraction, count := e.Sums[sumWholeLoss], e.Sums[sumLossFraction], e.Sums[sumCounts]
	if count < n || count > n*eval.MaxScoreCount || whole < 0 || whole > count*eval.MaxCrossEntropy ||
		fraction < 0 || fraction > n*eval.LossUnit {
		return fmt.Errorf("the loss sum and the count are impossible for %d examples", n)
	}
	return nil
}

func (textTask) Bounds(_ int, examples int64) (bins int, sums []family.Span) {
	return 0, []family.Span{{Len: textSums, Stride: 1, Max: examples * eval.LossUnit}}
}

// Figures returns the only metric of a text label: the loss per counted unit, such as a token.
func (textTask) Figures() []Figure { return []Figure{{"loss", "loss", true, lossPerCount}} }

func lossPerCount(e *model.Evaluation) int64 {
	if len(e.Sums) != textSums || e.Sums[sumCounts] <= 0 {
		return Unknown
	}
	unit := big.NewInt(eval.LossUnit)
	sum, count := big.NewInt(e.Sums[sumWholeLoss]), big.NewInt(e.Sums[sumCounts])
	sum.Mul(sum, unit).Add(sum, big.NewInt(e.Sums[sumLossFraction])).Mul(sum, big.NewInt(1e6))
	return sum.Quo(sum, count.Mul(count, unit)).Int64()
}

// Score computes the loss from the rows' scores.
func (t textTask) Score(outputs, y []float32) ([]Value, error) { return fromSums(t, outputs, y) }

// Within reports whether the variant's loss is at most ppm millionths above the reference's.
func (textTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	was, is := lossPerCount(reference), lossPerCount(variant)
	return was != Unknown && is != Unknown && is*1e6 <= was*(1e6+ppm)
}

// Answer returns the output "text" without values, because scores cannot be turned into a text.
// The trainer generates it.
func (textTask) Answer(model.Thresholds, []float32) []Tensor {
	return []Tensor{{Name: "text", Texts: []string{}}}
}
