package eval

import (
	"math"
	"slices"
)

// Correct reports whether an example's outputs predict its target. A single logit predicts class 1
// if it is above 0, and is never correct if it is NaN. With several logits, the largest determines
// the class, and ties go to the first.
func Correct(outputs []float32, target float32) bool {
	if len(outputs) > 1 {
		return predictedClass(outputs) == int(target)
	}
	if target > 0.5 {
		return outputs[0] > 0
	}
	return outputs[0] <= 0
}

func predictedClass(outputs []float32) int {
	if len(outputs) == 1 {
		if outputs[0] > 0 {
			return 1
		}
		return 0
	}
	best, top := 0, float32(math.Inf(-1))
	for c, z := range outputs {
		if z > top {
			best, top = c, z
		}
	}
	return best
}

// Accuracy returns the fraction of examples for which Correct is true.
func Accuracy(outputs []float32, classes int, targets []float32) float64 {
	correct := 0
	for i, y := range targets {
		if Correct(outputs[i*classes:(i+1)*classes], y) {
			correct++
		}
	}
	return float64(correct) / float64(len(targets))
}

// F1 returns the F1 score of class 1 if each example has a single logit. With several logits, it
// returns the macro average over the classes that occur as a prediction or a target.
func F1(outputs []float32, classes int, targets []float32) float64 {
	correct := make([]int, max(classes, 2))
	occurrences := make([]int, len(correct)) // how often each class is a prediction or a target
	for i, y := range targets {
		predicted := predictedClass(outputs[i*classes : (i+1)*classes])
		if predicted == int(y) {
			correct[predicted]++
		}
		occurrences[predicted]++
		occurrences[int(y)]++
	}
	first := 0
	if classes == 1 {
		first = 1
	}
	sum, present := 0.0, 0
	for c := first; c < len(correct); c++ {
		if occurrences[c] > 0 {
			sum += 2 * float64(correct[c]) / float64(occurrences[c]) // F1 = 2TP/(2TP+FP+FN)
			present++
		}
	}
	return sum / float64(max(present, 1))
}

// CalibrationError returns the expected calibration error over equal-width bins (Guo et al. 2017).
func CalibrationError(outputs []float32, classes int, targets []float32, bins int) float64 {
	// For each bin, gaps sums the predicted probability minus the actual outcome (0 or 1).
	gaps := make([]float64, bins)
	for i, y := range targets {
		row := outputs[i*classes : (i+1)*classes]
		p, outcome := confidence(row), 0.0
		if classes == 1 && y == 1 || classes > 1 && predictedClass(row) == int(y) {
			outcome = 1
		}
		gaps[max(int(math.Ceil(p*float64(bins)))-1, 0)] += p - outcome
	}
	sum := 0.0
	for _, d := range gaps {
		sum += math.Abs(d)
	}
	return sum / float64(len(targets))
}

// confidence returns the probability of class 1 for a single logit, or the probability of the
// predicted class for several logits.
func confidence(row []float32) float64 {
	if len(row) == 1 {
		return Probability(row[0])
	}
	return min(math.Exp(float64(slices.Max(row))-logSumExp(row)), 1)
}

// Scores converts the outputs of a binary classifier to one score per example, higher for class 1.
// It returns nil for more than two classes.
func Scores(outputs []float32, classes int) []float32 {
	switch classes {
	case 1:
		return outputs
	case 2:
		scores := make([]float32, len(outputs)/2)
		for i := range scores {
			scores[i] = outputs[2*i+1] - outputs[2*i]
		}
		return scores
	}
	return nil
}
