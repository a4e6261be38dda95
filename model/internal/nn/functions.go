package nn

import (
	"math"

	"choir.example/model/internal/onnx"
)

// formulaFuncs holds the elementwise functions that the importer needs to express arithmetic in
// ONNX models.
var formulaFuncs = map[string]elementwiseFunc{
	"log":        newElementwiseFunc(math.Log, inverse, operator("Log")),
	"sqrt":       newElementwiseFunc(math.Sqrt, sqrtSlope, operator("Sqrt")),
	"reciprocal": newElementwiseFunc(inverse, inverseSlope, operator("Reciprocal")),
	"erf":        newElementwiseFunc(math.Erf, erfSlope, operator("Erf")),
}

// newElementwiseFunc builds an elementwiseFunc from a float64 function (f) and its derivative
// (slope). In the backward pass, a zero gradient stays zero even if the derivative is not finite.
// That case arises when a later "where" layer discards the value.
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

// sqrtSlope returns the derivative of the square root. As in PyTorch, it returns 0 at 0, so that
// the norm of a zero vector has a gradient.
func sqrtSlope(x float64) float64 {
	if x == 0 {
		return 0
	}
	return .5 / math.Sqrt(x)
}
