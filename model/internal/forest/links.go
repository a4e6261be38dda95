package forest

import (
	"math"

	"choir.example/model/internal/onnx"
)

// A link function converts a raw score (a sum of the trees' leaf values) to a logit or a regression
// value. An empty link name leaves the score unchanged.
const (
	// Logit is used if the raw score is the probability of the positive class.
	Logit = "logit"
	// Log is used if the raw scores are class probabilities.
	Log = "log"
	// LogSigmoid is used if each raw score is a one-vs-rest logit.
	LogSigmoid = "log-sigmoid"
	// Exp is used if the raw score is the logarithm of the prediction.
	Exp = "exp"
	// Sigmoid is used if the raw score is the logit of a prediction between 0 and 1.
	Sigmoid = "sigmoid"
	// MeanLogit averages several binary classifiers. Each raw score is one classifier's logit, and
	// every score is replaced with the logit of the classifiers' mean probability.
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
	// For MeanLogit, the Go function only converts each logit to a probability. The predictor then
	// averages these probabilities by calling meanLogit.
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

// meanLogit computes the mean of the given probabilities, and overwrites every element with the
// logit of that mean.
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
