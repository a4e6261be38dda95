package task

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
)

// binaryTask is the task for a boolean label. The model has one output, the logit of true.
type binaryTask struct{}

func newBinaryTask(*schemas.Schema, *schemas.Statistics) (Task, error) { return binaryTask{}, nil }

// Measure evaluates the outputs against the labels y. The result includes histograms of the scores,
// from which AUC and average precision are computed.
func (binaryTask) Measure(outputs, y []float32) model.Evaluation {
	return model.Measure(outputs, 1, y)
}

// Check verifies that the histograms are consistent with the number of examples.
func (binaryTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	if len(e.Sums) > 0 {
		return errSums
	}
	if len(e.Positives) == 0 && len(e.Negatives) == 0 && e.Examples == 0 {
		return nil
	}
	if len(e.Positives) != eval.Bins || len(e.Negatives) != eval.Bins {
		return fmt.Errorf("the histograms have %d and %d bins; expected %d",
			len(e.Positives), len(e.Negatives), eval.Bins)
	}
	var total int64
	for i := range e.Positives {
		p, n := e.Positives[i], e.Negatives[i]
		if p < 0 || n < 0 || p > e.Examples || n > e.Examples {
			return fmt.Errorf("histogram bin %d has the counts %d and %d; expected each to be between 0 "+
				"and the number of examples", i, p, n)
		}
		total += p + n
	}
	if total != e.Examples {
		return fmt.Errorf("the histograms hold %d examples; expected %d", total, e.Examples)
	}
	return nil
}

// CheckCounts validates the fields that evaluations of every kind of label have: the number of
// examples, the number of correct predictions, and the loss. `limit` is the maximum number of
// examples.
func CheckCounts(e *model.Evaluation, limit int64) error {
	if e.Examples < 0 || e.Examples > limit {
		return fmt.Errorf("the number of examples is %d; expected 0 to %d", e.Examples, limit)
	}
	if e.Correct < 0 || e.Correct > e.Examples {
		return fmt.Errorf("%d correct of %d examples", e.Correct, e.Examples)
	}
	if !isLossInRange(e, limit) {
		return fmt.Errorf("the loss sum %d is outside the range of 0 to 64 nats per example", e.Loss)
	}
	return nil
}

// Figures returns the metrics of a boolean label. The primary metric is AUC.
func (binaryTask) Figures() []Figure {
	return []Figure{{"auc", "AUC", false, auc},
		{"average_precision", "average precision", false, averagePrecision}, accuracy, loss}
}

// Score computes the exact metrics, including the F1 score of the positive class and the
// calibration error.
func (binaryTask) Score(outputs, y []float32) ([]Value, error) {
	return score(outputs, 1, y, "accuracy", "f1", "auc", "average_precision", "log_loss",
		"calibration_error")
}

// Within reports whether the variant's AUC is at most ppm millionths below the reference's.
func (binaryTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	return model.LossOfAUCWithin(*reference, *variant, ppm)
}

// auc returns the area under the ROC curve, or Unknown if all examples have the same label.
func auc(e *model.Evaluation) int64 {
	if all(e.Positives) == 0 || all(e.Negatives) == 0 {
		return Unknown
	}
	return e.AUCMillionths()
}

// averagePrecision computes model.AveragePrecision from the histograms, treating the scores in a
// bin as tied.
func averagePrecision(e *model.Evaluation) int64 {
	positives := all(e.Positives)
	if positives == 0 || all(e.Negatives) == 0 {
		return Unknown
	}
	var area, found, seen int64
	for i := len(e.Positives) - 1; i >= 0; i-- {
		found, seen = found+e.Positives[i], seen+e.Positives[i]+e.Negatives[i]
		if e.Positives[i] > 0 {
			area += e.Positives[i] * ratio(found, seen)
		}
	}
	return area / positives
}

func all(counts []int64) (sum int64) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

// Answer returns the probability of true. If an alert threshold is set, it also returns whether the
// probability reaches that threshold.
func (binaryTask) Answer(t model.Thresholds, outputs []float32) []Tensor {
	probability := Tensor{Name: "probability", Numbers: make([]float64, len(outputs))}
	for i, z := range outputs {
		probability.Numbers[i] = model.Probability(z)
	}
	if t.Alert == 0 {
		return []Tensor{probability}
	}
	alert := Tensor{Name: "alert", Flags: make([]bool, len(outputs))}
	for i, p := range probability.Numbers {
		alert.Flags[i] = p >= t.Alert
	}
	return []Tensor{probability, alert}
}
