package eval

import (
	"math"
	"slices"
)

// CrossEntropy returns the log loss of one example in nat: logistic for a single logit, softmax for
// several.
func CrossEntropy(outputs []float32, target float32) float64 {
	if len(outputs) > 1 {
		return logSumExp(outputs) - float64(outputs[int(target)])
	}
	if target > 0.5 {
		return softplus(-float64(outputs[0]))
	}
	return softplus(float64(outputs[0]))
}

// LogLoss returns the mean CrossEntropy.
func LogLoss(outputs []float32, classes int, targets []float32) float64 {
	sum := 0.0
	for i, y := range targets {
		sum += CrossEntropy(outputs[i*classes:(i+1)*classes], y)
	}
	return sum / float64(len(targets))
}

// Probability is the probability of the positive class for a logit.
func Probability(logit float32) float64 { return 1 / (1 + math.Exp(-float64(logit))) }

// softplus is log(1+e^z), computed so that e^z cannot overflow.
func softplus(z float64) float64 { return max(z, 0) + math.Log1p(math.Exp(-math.Abs(z))) }

// logSumExp is log Σ e^z, computed so that no e^z can overflow.
func logSumExp(row []float32) float64 {
	top := float64(slices.Max(row))
	sum := 0.0
	for _, z := range row {
		sum += math.Exp(float64(z) - top)
	}
	return top + math.Log(sum)
}
