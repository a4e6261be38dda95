package nn

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// layer is one operation in a network. A layer is stateless and may be shared; its buffers belong
// to the Trainer or the Predictor. All values are float32, and examples are stored consecutively.
// Images are height × width × channels, and sequences are time × features.
type layer interface {
	output() []int // shape of one example's output
	size() int     // number of parameters
	// tensors returns the parameter tensors in order. Their names and offsets are relative to the
	// layer.
	tensors() []flat.Tensor
	flops() int64 // forward operations per example; a multiply-add counts as two
	// scratch returns the number of float32 values that the forward pass saves for the backward
	// pass.
	scratch(batch int) int
	// work returns the number of temporary float32 values that the forward and backward passes
	// need.
	work(batch int) int
	init(params []float32, rng *rand.Rand)
	forward(p *pass)
	backward(p *pass)
	// onnx adds the layer's operators to an ONNX graph and returns the output. The layer's tensors
	// are in g.LayerWeights.
	onnx(g *onnx.Graph, in []onnx.Value) onnx.Value
}

// pass holds the arguments of a layer's forward and backward methods: the layer's parameters and
// the buffers for one batch.
type pass struct {
	n      int         // number of examples
	params []float32   // the layer's parameters
	in     [][]float32 // the layer's inputs, each holding n examples; must not be modified
	out    []float32
	dout   []float32   // gradient with respect to out; backward may overwrite it
	din    [][]float32 // gradient with respect to each input; nil if not needed
	// accumulate[i] is true if din[i] already holds a gradient from another layer that reads this
	// input. In that case backward must add to din[i] instead of overwriting it.
	accumulate []bool
	// `grad` receives the parameter gradient from the backward pass. If it is nil, the backward
	// pass applies an SGD step directly to the parameters.
	grad []float32
	// `frozen` is true if the parameter gradient is not needed. The backward pass then computes
	// only the gradients of the inputs.
	frozen bool
	// `rate` is the learning rate. It is used only if `grad` is nil, in which case the backward
	// pass updates the parameters directly.
	rate float32
	// scratch holds the values that the forward pass saves for the backward pass. It is nil unless
	// train is true.
	scratch []float32
	// `rows` records which rows of an embedding table received a gradient in the backward pass.
	rows      *rowSet
	work      []float32  // temporary memory, shared by all layers
	int8Work  []int8     // temporary int8 memory for quantised layers
	int32Work []int32    // temporary int32 memory for quantised layers
	train     bool       // whether dropout is active
	rng       *rand.Rand // random source for dropout; nil unless `train` is true
}

// gradTarget returns the destination (dst) for the gradient of params[from:to]. The caller must
// compute dst = beta·dst + alpha·gradient. If there is no gradient buffer, dst is the parameters
// themselves and this formula performs an SGD step, which saves a separate pass over the
// parameters.
func (p *pass) gradTarget(from, to int) (dst []float32, alpha, beta float32) {
	if p.grad != nil {
		return p.grad[from:to], 1, 0
	}
	return p.params[from:to], -p.rate, 1
}

// biasGrad computes the gradient of the n biases at params[at:] as the column sums of dout. It
// stores the gradient in p.grad or, if p.grad is nil, applies an SGD step to the biases.
func (p *pass) biasGrad(at, n int, dout []float32, rows int) {
	dst, alpha, beta := p.gradTarget(at, at+n)
	if beta == 0 {
		clear(dst)
	}
	kernel.AddColumnSums(dst, dout, rows, n, alpha)
}

// beta returns the factor for the existing contents of din[i]: 1 to accumulate and 0 to overwrite.
func (p *pass) beta(i int) float32 {
	if p.accumulate[i] {
		return 1
	}
	return 0
}

// writeInputGrad writes factor·d to the gradient of input i, starting at the given offset. If
// another layer has already written that gradient, the new values are added to it. Otherwise the
// buffer is cleared first. Multiplying the old contents by 0 would not be enough, because a NaN
// from an earlier batch would remain.
func (p *pass) writeInputGrad(i, at int, factor float32, d []float32) {
	din := p.din[i][at:][:len(d)]
	if !p.accumulate[i] {
		clear(din)
	}
	kernel.Axpy(din, factor, d)
}

// inputGradBuffer returns the first n values of the gradient of input i, for the caller to add to.
// It clears them first, unless another layer has already written to them. It returns nil if that
// gradient is not needed.
func (p *pass) inputGradBuffer(i, n int) []float32 {
	if p.din[i] == nil {
		return nil
	}
	if !p.accumulate[i] {
		clear(p.din[i][:n])
	}
	return p.din[i][:n]
}

// stateless provides default methods for layers that have no parameters or buffers.
type stateless struct{}

func (stateless) size() int                  { return 0 }
func (stateless) tensors() []flat.Tensor     { return nil }
func (stateless) scratch(int) int            { return 0 }
func (stateless) work(int) int               { return 0 }
func (stateless) init([]float32, *rand.Rand) {}

// glorot draws weights uniformly from ±sqrt(6/(in+out)), where in and out are the fan-in and
// fan-out (Glorot and Bengio 2010, §4.2). The result is bit-identical on every processor. Weights
// are drawn one output at a time, as they are ordered in model files, so a seed gives the same
// model regardless of the memory layout.
func glorot(weights []float32, in, out, outputs int, rng *rand.Rand) {
	bound := math.Sqrt(6 / float64(in+out))
	for o := range outputs {
		for i := o; i < len(weights); i += outputs {
			u := float64(rng.Float64()*2) - 1
			weights[i] = float32(u * bound)
		}
	}
}
