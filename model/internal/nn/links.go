package nn

import (
	"math"

	"choir.example/model/internal/onnx"
)

// Bounds for the exp and logit activations, which are the link functions of imported linear models.
// The link functions of imported forests use the same bounds.
const (
	maxExponent    = 80      // keeps exp from overflowing float32
	minProbability = 0x1p-24 // replaces a probability of 0, whose logarithm is not finite
)

func exp(dst, x []float32) {
	for i, v := range x {
		dst[i] = float32(math.Exp(float64(min(v, maxExponent))))
	}
}

func expGrad(grad, x, work []float32) {
	exp(work, x)
	for i, v := range x {
		grad[i] *= work[i]
		if v > maxExponent {
			grad[i] = 0
		}
	}
}

func expONNX(g *onnx.Graph, x string) string {
	return g.Unary("Exp", g.Binary("Min", x, g.Scalar(maxExponent)))
}

// logit is the inverse of the sigmoid.
func logit(dst, x []float32) {
	for i, v := range x {
		p := float64(min(max(v, minProbability), 1-minProbability))
		dst[i] = float32(math.Log(p / (1 - p)))
	}
}

func logitGrad(grad, x, _ []float32) {
	for i, p := range x {
		if p > minProbability && p < 1-minProbability {
			grad[i] /= p * (1 - p)
		} else {
			grad[i] = 0
		}
	}
}

func logitONNX(g *onnx.Graph, x string) string {
	p := g.Binary("Min", g.Binary("Max", x, g.Scalar(minProbability)), g.Scalar(1-minProbability))
	return g.Unary("Log", g.Binary("Div", p, g.Binary("Sub", g.Scalar(1), p)))
}
