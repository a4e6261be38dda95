package eval

import (
	"math"
	"slices"
)

// CrossEntropy returns the log loss of one example in nats. It uses the logistic function for a
// single logit and softmax for several.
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

// ClippedLogLoss returns the log loss of a prediction that assigns probability p to the true label.
// p is raised to at least minP, which caps the loss at -ln(minP).
func ClippedLogLoss(p, minP float64) float64 { return -math.Log(max(p, minP)) }

// CapLoss caps a row's loss at limit, so that a single row cannot dominate a mean. It returns limit
// if loss is NaN.
func CapLoss(loss, limit float64) float64 {
	if loss < limit {
		return loss
	}
	return limit
}

// ToProbabilities replaces the logits of one example by probabilities: the logistic function of a
// single logit, or the softmax of several. It computes in float64.
func ToProbabilities[F Float](logits []F) {
	if len(logits) == 1 {
		logits[0] = F(logistic(float64(logits[0])))
		return
	}
	top, sum := float64(slices.Max(logits)), 0.0
	for _, z := range logits {
		sum += math.Exp(float64(z) - top)
	}
	for i, z := range logits {
		logits[i] = F(math.Exp(float64(z)-top) / sum)
	}
}

// Probability converts a logit to the probability of the positive class.
func Probability(logit float32) float64 { return logistic(float64(logit)) }

func logistic(z float64) float64 { return 1 / (1 + math.Exp(-z)) }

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
