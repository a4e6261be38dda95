package metrics

import (
	"math"
	"slices"
)

func Correct(outputs []float32, target float32) bool {
	if len(outputs) > 1 {
		return class(outputs) == int(target)
	}
	if target > 0.5 {
		return outputs[0] > 0
	}
	return outputs[0] <= 0
}

func CrossEntropy(outputs []float32, target float32) float64 {
	if len(outputs) > 1 {
		return logSumExp(outputs) - float64(outputs[int(target)])
	}
	if target > 0.5 {
		return softplus(-float64(outputs[0]))
	}
	return softplus(float64(outputs[0]))
}

// class returns the class that outputs name, see Correct.
func class(outputs []float32) int {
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

// Probability is the probability of the positive class for a logit.
func Probability(logit float32) float64 { return 1 / (1 + math.Exp(-float64(logit))) }
