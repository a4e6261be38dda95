package nn

import (
	"math"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// activations holds the activation functions that can be fused into a layer. They can be applied in
// place because their derivatives can be computed from their outputs.
var activations = map[string]kernel.Activation{
	"": kernel.Identity, "relu": kernel.ReLU, "sigmoid": kernel.Sigmoid, "tanh": kernel.Tanh,
	"relu6": kernel.ReLU6, "hardsigmoid": kernel.HardSigmoid,
}

// elementwiseFunc is an activation function that needs a separate layer, because its derivative is
// computed from its input.
type elementwiseFunc struct {
	apply func(dst, x []float32) // dst must not alias x
	// grad multiplies the gradient in place by the function's derivative at x. `work` is scratch
	// space of the same length.
	grad func(grad, x, work []float32)
	onnx func(g *onnx.Graph, x string) string
}

var elementwiseFuncs = map[string]elementwiseFunc{
	"hardswish": {kernel.HardSwish, func(grad, x, _ []float32) { kernel.HardSwishGrad(grad, x) },
		gatedONNX(kernel.HardSigmoid)},
	"silu":        {silu, siluGrad, gatedONNX(kernel.Sigmoid)},
	"gelu":        {gelu, geluGrad, geluONNX},
	"leaky-relu":  {leakyReLU, leakyReLUGrad, leakyReLUONNX},
	"log-sigmoid": {logSigmoid, logSigmoidGrad, logSigmoidONNX},
	"exp":         {exp, expGrad, expONNX},
	"logit":       {logit, logitGrad, logitONNX},
}

func elementwiseFuncOf(name string) (c elementwiseFunc, ok bool) {
	if c, ok = elementwiseFuncs[name]; !ok {
		c, ok = formulaFuncs[name]
	}
	return c, ok
}

// Fusable reports whether a dense, conv or scale layer can apply the activation itself. Other
// activations need a separate layer of kind activation.
func Fusable(activation string) bool {
	_, ok := activations[activation]
	return ok
}

func errActivation(name string) error {
	if _, ok := elementwiseFuncOf(name); ok {
		return setting.Errorf("activation", " %s needs a separate layer of kind activation", name)
	}
	return setting.Errorf("activation", " is %.40q; expected relu, relu6, sigmoid, hardsigmoid or "+
		"tanh; a separate layer of kind activation also accepts %s", name,
		strings.Join(append(sortedNames(elementwiseFuncs), sortedNames(formulaFuncs)...), ", "))
}

// activation is a layer that applies an activation function to each value.
type activation struct {
	stateless
	shape []int
	act   kernel.Activation
}

func newActivation(l LayerSpec, in [][]int) (layer, error) {
	if c, ok := elementwiseFuncOf(l.Activation); ok {
		return elementwiseLayer{activation{shape: in[0]}, c}, nil
	}
	act, ok := activations[l.Activation]
	if !ok || act == kernel.Identity {
		return nil, errActivation(l.Activation)
	}
	return activation{shape: in[0], act: act}, nil
}

func (a activation) output() []int { return a.shape }
func (a activation) flops() int64  { return int64(flat.NumElements(a.shape)) }

func (a activation) forward(p *pass) {
	size := p.n * flat.NumElements(a.shape)
	kernel.Activate(p.out[:size], p.in[0][:size], a.act)
}

func (a activation) backward(p *pass) {
	size := p.n * flat.NumElements(a.shape)
	kernel.ActivationGrad(p.dout[:size], p.out[:size], a.act)
	p.giveInput(0, p.dout[:size])
}

// onnx exports the layer, keeping the axis order of its input.
func (a activation) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v := in[0]
	v.Name = g.Activate(v.Name, a.act)
	return v
}

// elementwiseLayer is a layer that applies an elementwiseFunc to each value.
type elementwiseLayer struct {
	activation
	curve elementwiseFunc
}

func (c elementwiseLayer) work(int) int { return flat.NumElements(c.shape) }

func (c elementwiseLayer) forward(p *pass) {
	size := p.n * flat.NumElements(c.shape)
	c.curve.apply(p.out[:size], p.in[0][:size])
}

func (c elementwiseLayer) backward(p *pass) {
	size := flat.NumElements(c.shape)
	for i := range p.n {
		c.curve.grad(p.dout[i*size:][:size], p.in[0][i*size:][:size], p.work[:size])
	}
	p.giveInput(0, p.dout[:p.n*size])
}

func (c elementwiseLayer) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v := in[0]
	v.Name = c.curve.onnx(g, v.Name)
	return v
}

// gatedONNX returns an exporter for x·gate(x). ONNX opset 13 has no single operator for such
// functions.
func gatedONNX(gate kernel.Activation) func(g *onnx.Graph, x string) string {
	return func(g *onnx.Graph, x string) string { return g.Binary("Mul", x, g.Activate(x, gate)) }
}

// silu is x·sigmoid(x).
func silu(dst, x []float32) {
	kernel.Activate(dst, x, kernel.Sigmoid)
	kernel.Multiply(dst, dst, x)
}

func siluGrad(grad, x, work []float32) {
	kernel.Activate(work, x, kernel.Sigmoid)
	for i, s := range work {
		grad[i] *= s * (1 + float32(x[i]*(1-s)))
	}
}

// normalCDF is the probability that a standard normal value is below x.
func normalCDF(x float64) float64 { return (1 + math.Erf(x/math.Sqrt2)) / 2 }

// gelu computes the exact GELU, x·Φ(x), which is also PyTorch's default.
func gelu(dst, x []float32) {
	for i, v := range x {
		dst[i] = v * float32(normalCDF(float64(v)))
	}
}

func geluGrad(grad, x, work []float32) {
	kernel.Multiply(work, x, x)
	kernel.Scale(work, -.5)
	kernel.Exp(work, work)
	for i, v := range x {
		density := work[i] / (math.Sqrt2 * math.SqrtPi)
		grad[i] *= float32(normalCDF(float64(v))) + float32(v*density)
	}
}

func geluONNX(g *onnx.Graph, x string) string {
	erf := g.Unary("Erf", g.Binary("Div", x, g.Scalar(math.Sqrt2)))
	return g.Binary("Mul", g.Binary("Mul", x, g.Binary("Add", erf, g.Scalar(1))), g.Scalar(.5))
}

// LeakySlope is the slope of leaky-relu for negative inputs. It matches the default in PyTorch and
// ONNX.
const LeakySlope = .01

func leakyReLU(dst, x []float32) {
	for i, v := range x {
		dst[i] = max(v, v*LeakySlope)
	}
}

func leakyReLUGrad(grad, x, _ []float32) {
	for i, v := range x {
		if v <= 0 {
			grad[i] *= LeakySlope
		}
	}
}

func leakyReLUONNX(g *onnx.Graph, x string) string {
	return g.Op("LeakyRelu", []string{x}, onnx.FloatAttribute("alpha", LeakySlope))
}

// logSigmoid computes log(sigmoid(x)). It converts one-versus-rest logits to multi-class logits.
func logSigmoid(dst, x []float32) {
	for i, v := range x {
		dst[i] = min(v, 0) - float32(math.Log1p(math.Exp(-math.Abs(float64(v)))))
	}
}

func logSigmoidGrad(grad, x, _ []float32) {
	for i, v := range x {
		grad[i] *= float32(1 / (1 + math.Exp(float64(v))))
	}
}

func logSigmoidONNX(g *onnx.Graph, x string) string {
	return g.Unary("Neg", g.Unary("Softplus", g.Unary("Neg", x)))
}
