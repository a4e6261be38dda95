package forest

import (
	"math"

	"choir.example/model/internal/onnx"
)

// Link functions convert a sum of leaf values to a logit or a regression value. The empty link is
// the identity.
const (
	Logit      = "logit"       // the sum is the probability of the positive class
	Log        = "log"         // the sums are class probabilities
	LogSigmoid = "log-sigmoid" // each sum is a one-vs-rest logit
	Exp        = "exp"         // the sum is the logarithm of the prediction
	Sigmoid    = "sigmoid"     // the sum is the logit of a prediction between 0 and 1
	// MeanLogit averages several binary classifiers. Each sum is one classifier's logit, and all
	// sums are replaced with the logit of the mean probability.
	MeanLogit = "mean-logit"
)

const (
	minProbability = 0x1p-24 // lower bound on probabilities, to keep the logarithm finite
	maxExponent    = 80      // keeps exp from overflowing float32
)

// link implements a link function in two forms: in Go for prediction, and as ONNX operators for
// export.
type link struct {
	apply func(float64) float64
	onnx  func(g *onnx.Graph, x string) string
}

var links = map[string]link{
	// the predictor then calls meanLogit on the results
	MeanLogit: {func(x float64) float64 { return 1 / (1 + math.Exp(-x)) },
		func(g *onnx.Graph, x string) string {
			p := g.Op("ReduceMean", []string{g.Unary("Sigmoid", x)}, onnx.IntsAttribute("axes", 1))
			return g.Binary("Add", onnxLogit(g, p), g.Binary("Mul", x, g.Scalar(0)))
		}},
	"":    {func(x float64) float64 { return x }, func(_ *onnx.Graph, x string) string { return x }},
	Logit: {logit, onnxLogit},
	Log:   {logProbability, onnxLog},
	Sigmoid: {func(x float64) float64 { return 1 / (1 + math.Exp(-x)) },
		func(g *onnx.Graph, x string) string { return g.Unary("Sigmoid", x) }},
	LogSigmoid: {func(x float64) float64 { return -softplus(-x) },
		func(g *onnx.Graph, x string) string {
			return g.Unary("Neg", g.Unary("Softplus", g.Unary("Neg", x)))
		}},
	Exp: {func(x float64) float64 { return math.Exp(min(x, maxExponent)) },
		func(g *onnx.Graph, x string) string {
			return g.Unary("Exp", g.Binary("Min", x, g.Scalar(maxExponent)))
		}},
}

func logit(p float64) float64          { return logProbability(p) - logProbability(1-p) }
func logProbability(p float64) float64 { return math.Log(max(p, minProbability)) }
func softplus(x float64) float64       { return max(x, 0) + math.Log1p(math.Exp(-math.Abs(x))) }

func onnxLog(g *onnx.Graph, p string) string {
	return g.Unary("Log", g.Binary("Max", p, g.Scalar(minProbability)))
}

func onnxLogit(g *onnx.Graph, p string) string {
	return g.Binary("Sub", onnxLog(g, p), onnxLog(g, g.Binary("Sub", g.Scalar(1), p)))
}

// meanLogit replaces each probability in shares with the logit of their mean.
func meanLogit(shares []float64) {
	var sum float64
	for _, p := range shares {
		sum += p
	}
	z := logit(sum / float64(len(shares)))
	for i := range shares {
		shares[i] = z
	}
}
