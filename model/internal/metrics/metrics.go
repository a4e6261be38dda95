package metrics

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/model/internal/flat"
)

// These metrics are for final results, over all outputs of a model at once. For rounds, whose
// figures must add up over nodes, see Evaluation. Outputs are raw, without a sigmoid or softmax.
// With one class there is one logit for each example, positive above 0, and targets are 0 or 1.
// With more there is a row of one logit for each class, and targets are class indexes. Inputs are
// only read, and sums are in float64. Every metric returns an error without examples (ErrEmpty),
// for outputs that are NaN or infinite (ErrNaN), and for invalid targets.

// ErrOneClass is returned by metrics that need positive and negative examples.
var ErrOneClass = errors.New("all targets are of one class")

// checkOutputs returns an error if outputs and targets are invalid or do not fit together.
func checkOutputs(outputs []float32, classes int, targets []float32) error {
	switch {
	case classes < 1:
		return fmt.Errorf("%d classes, want at least 1", classes)
	case len(targets) == 0:
		return flat.ErrEmpty
	case len(outputs)%classes != 0 || len(outputs)/classes != len(targets):
		return fmt.Errorf("%d outputs of %d classes for %d targets", len(outputs), classes, len(targets))
	}
	if i := flat.NotFinite(outputs); i >= 0 {
		return fmt.Errorf("example %d: output %d is %v: %w", i/classes, i%classes, outputs[i], flat.ErrNaN)
	}
	top := float32(max(classes, 2) - 1)
	for i, y := range targets {
		if !(y >= 0 && y <= top) || y != float32(int(y)) {
			return fmt.Errorf("example %d: target %v, want a whole number from 0 to %v", i, y, top)
		}
	}
	return nil
}

// Accuracy is the share of examples, 0 to 1, whose outputs name the right class, see Correct.
func Accuracy(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("accuracy: %w", err)
	}
	correct := 0
	for i, y := range targets {
		if Correct(outputs[i*classes:(i+1)*classes], y) {
			correct++
		}
	}
	return float64(correct) / float64(len(targets)), nil
}

func F1(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("F1: %w", err)
	}
	correct := make([]int, max(classes, 2))
	// number of predictions and targets that name the class
	named := make([]int, len(correct))
	for i, y := range targets {
		guess := class(outputs[i*classes : (i+1)*classes])
		if guess == int(y) {
			correct[guess]++
		}
		named[guess]++
		named[int(y)]++
	}
	first := 0
	if classes == 1 {
		first = 1
	}
	sum, present := 0.0, 0
	for c := first; c < len(correct); c++ {
		if named[c] > 0 {
			sum += 2 * float64(correct[c]) / float64(named[c]) // 2TP/(2TP+FP+FN)
			present++
		}
	}
	return sum / float64(max(present, 1)), nil
}

func AUC(scores, targets []float32) (float64, error) {
	if err := checkBinary(scores, targets); err != nil {
		return 0, fmt.Errorf("AUC: %w", err)
	}
	return ExactAUC(scores, targets), nil
}

// checkBinary is checkOutputs for scores whose order matters. Both classes must occur.
func checkBinary(scores, targets []float32) error {
	if err := checkOutputs(scores, 1, targets); err != nil {
		return err
	}
	if !slices.Contains(targets, 0) || !slices.Contains(targets, 1) {
		return fmt.Errorf("%w: %v", ErrOneClass, targets[0])
	}
	return nil
}

func AveragePrecision(scores, targets []float32) (float64, error) {
	if err := checkBinary(scores, targets); err != nil {
		return 0, fmt.Errorf("average precision: %w", err)
	}
	order := make([]int, len(scores))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(scores[b], scores[a]) })
	var area, positives, found float64
	for i := 0; i < len(order); {
		threshold := scores[order[i]]
		before := found
		for ; i < len(order) && scores[order[i]] == threshold; i++ {
			found += float64(targets[order[i]])
		}
		area += (found - before) * found / float64(i)
	}
	for _, y := range targets {
		positives += float64(y)
	}
	return area / positives, nil
}

func LogLoss(outputs []float32, classes int, targets []float32) (float64, error) {
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("log loss: %w", err)
	}
	sum := 0.0
	for i, y := range targets {
		sum += CrossEntropy(outputs[i*classes:(i+1)*classes], y)
	}
	return sum / float64(len(targets)), nil
}

func Perplexity(outputs []float32, classes int, targets []float32) (float64, error) {
	loss, err := LogLoss(outputs, classes, targets)
	if err != nil {
		return 0, fmt.Errorf("perplexity: %w", err)
	}
	return math.Exp(loss), nil
}

func CalibrationError(
	outputs []float32, classes int, targets []float32, bins int,
) (float64, error) {
	if bins < 1 || bins > 1<<20 {
		return 0, fmt.Errorf("calibration error: %d bins, want 1 to 2^20", bins)
	}
	if err := checkOutputs(outputs, classes, targets); err != nil {
		return 0, fmt.Errorf("calibration error: %w", err)
	}
	apart := make([]float64, bins) // sum of confidence − outcome
	for i, y := range targets {
		row := outputs[i*classes : (i+1)*classes]
		p, outcome := confidence(row), 0.0
		if classes == 1 && y == 1 || classes > 1 && class(row) == int(y) {
			outcome = 1
		}
		apart[max(int(math.Ceil(p*float64(bins)))-1, 0)] += p - outcome
	}
	sum := 0.0
	for _, d := range apart {
		sum += math.Abs(d)
	}
	return sum / float64(len(targets)), nil
}

// confidence is the probability of class 1 for a single logit, and of the predicted class for
// several.
func confidence(row []float32) float64 {
	if len(row) == 1 {
		return Probability(row[0])
	}
	return min(math.Exp(float64(slices.Max(row))-logSumExp(row)), 1)
}

func RMSE(predictions, targets []float32) (float64, error) {
	sum, err := sumErrors(predictions, targets, func(d float64) float64 { return d * d })
	if err != nil {
		return 0, fmt.Errorf("RMSE: %w", err)
	}
	return math.Sqrt(sum / float64(len(targets))), nil
}

func MAE(predictions, targets []float32) (float64, error) {
	sum, err := sumErrors(predictions, targets, math.Abs)
	if err != nil {
		return 0, fmt.Errorf("MAE: %w", err)
	}
	return sum / float64(len(targets)), nil
}

func sumErrors(predictions, targets []float32, of func(d float64) float64) (float64, error) {
	switch {
	case len(targets) == 0:
		return 0, flat.ErrEmpty
	case len(predictions) != len(targets):
		return 0, fmt.Errorf("%d predictions for %d targets", len(predictions), len(targets))
	}
	if i := max(flat.NotFinite(predictions), flat.NotFinite(targets)); i >= 0 {
		return 0, fmt.Errorf("example %d: prediction %v, target %v: %w",
			i, predictions[i], targets[i], flat.ErrNaN)
	}
	sum := 0.0
	for i, y := range targets {
		sum += of(float64(predictions[i]) - float64(y))
	}
	return sum, nil
}
