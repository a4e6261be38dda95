package forest

import (
	"math"

	"choir.example/model/internal/onnx"
)

// Links turn a sum into a logit or a number. The empty link leaves it as it is.
const (
	Logit      = "logit"       // the sum is the probability of yes
	Log        = "log"         // the sums are probabilities of classes
	LogSigmoid = "log-sigmoid" // each sum is the logit of one class against the rest
	Exp        = "exp"         // the sum is the logarithm of a number
	Sigmoid    = "sigmoid"     // the sum is the logit of a number from 0 to 1
	// Each sum is the logit of yes of one model. All become the logit of the mean probability.
	MeanLogit = "mean-logit"
)

const (
	minProbability = 0x1p-24 // stands for a probability of 0, whose logarithm is not finite
	maxExponent    = 80      // keeps an exponential within float32
)

// link has a function twice: for predictions, and for ONNX graphs.
type link struct {
	apply func(float64) float64
	onnx  func(g *onnx.Graph, x string) string
}

var links = map[string]link{
	MeanLogit: {func(x float64) float64 { return 1 / (1 + math.Exp(-x)) }, // pool follows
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

// meanLogit replaces each probability by the logit of their mean.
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
