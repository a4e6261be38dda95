package nn

import (
	"math"

	"choir.example/model/internal/onnx"
)

// formulaFuncs are the curves that formulas of imported models need.
var formulaFuncs = map[string]elementwiseFunc{
	"log":        newElementwiseFunc(math.Log, inverse, operator("Log")),
	"sqrt":       newElementwiseFunc(math.Sqrt, sqrtSlope, operator("Sqrt")),
	"reciprocal": newElementwiseFunc(inverse, inverseSlope, operator("Reciprocal")),
	"erf":        newElementwiseFunc(math.Erf, erfSlope, operator("Erf")),
}

// newElementwiseFunc makes a curve of f and its derivative, which compute in float64. A gradient of
// zero stays zero even where the slope is not finite, as in a branch that a where layer has not
// chosen.
func newElementwiseFunc(
	f, slope func(float64) float64, export func(*onnx.Graph, string) string,
) elementwiseFunc {
	apply := func(dst, x []float32) {
		for i, v := range x {
			dst[i] = float32(f(float64(v)))
		}
	}
	grad := func(grad, x, _ []float32) {
		for i, v := range x {
			if grad[i] != 0 {
				grad[i] = float32(float64(grad[i]) * slope(float64(v)))
			}
		}
	}
	return elementwiseFunc{apply, grad, export}
}

func operator(name string) func(*onnx.Graph, string) string {
	return func(g *onnx.Graph, x string) string { return g.Unary(name, x) }
}

func inverse(x float64) float64      { return 1 / x }
func inverseSlope(x float64) float64 { return -1 / (x * x) }
func erfSlope(x float64) float64     { return 2 / math.SqrtPi * math.Exp(-x*x) }

// sqrtSlope is 0 at 0, so that the length of a vector of zeros has a gradient, as in PyTorch.
func sqrtSlope(x float64) float64 {
	if x == 0 {
		return 0
	}
	return .5 / math.Sqrt(x)
}
