package task

import (
	"errors"
	"fmt"
	"math"

	"choir.example/internal/eval"
	"choir.example/model"
)

// Value is a metric with its value. Task.Score computes it directly from a model's outputs, rather
// than from the totals that nodes report.
type Value struct {
	Key   string
	Value float64
	// OfProbabilities is true if the metric evaluates predicted probabilities, so it is meaningful
	// only if the outputs are logits.
	OfProbabilities bool
}

// calibrationBins is the number of bins for the calibration error, as in Guo et al. 2017.
const calibrationBins = 15

// score computes the metrics named by keys exactly. It omits metrics that are infinite or undefined
// for the examples, such as AUC when only one class occurs.
func score(
	outputs []float32, classes int, y []float32, keys ...string,
) (values []Value, err error) {
	for _, key := range keys {
		var value float64
		probabilities := true
		switch key {
		case "accuracy":
			value, err = model.Accuracy(outputs, classes, y)
			probabilities = false
		case "f1":
			value, err = model.F1(outputs, classes, y)
			probabilities = false
		case "auc":
			value, err = model.AUC(eval.Scores(outputs, classes), y)
			probabilities = false
		case "average_precision":
			value, err = model.AveragePrecision(outputs, y)
			probabilities = false
		case "log_loss":
			value, err = model.LogLoss(outputs, classes, y)
		case "perplexity":
			value, err = model.Perplexity(outputs, classes, y)
		case "calibration_error":
			value, err = model.CalibrationError(outputs, classes, y, calibrationBins)
		default:
			return nil, fmt.Errorf("unknown metric %s", key)
		}
		if errors.Is(err, model.ErrOneClass) || math.IsInf(value, 0) {
			continue
		}
		if err != nil {
			return nil, err
		}
		values = append(values, Value{key, value, probabilities})
	}
	return values, nil
}

// fromSums calls Task.Measure and derives the task's metrics from the totals that it returns. A
// task can use fromSums to implement Score if those totals determine its metrics exactly.
func fromSums(t Task, outputs, y []float32) ([]Value, error) {
	if len(y) == 0 {
		return nil, model.ErrEmpty
	}
	e := t.Measure(outputs, y)
	return Known(t, &e), nil
}

// Known returns the task's metrics for an evaluation, omitting those that cannot be computed from
// it.
func Known(t Task, e *model.Evaluation) (values []Value) {
	metrics := t.Figures()
	for i, v := range Values(t, e) {
		if v != Unknown {
			values = append(values, Value{metrics[i].Key, float64(v) / 1e6, metrics[i].Key == loss.Key})
		}
	}
	return values
}
