package nn

import (
	"math"
	"math/rand/v2"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
	"choir.example/model/kernel"
)

// layer is one step of a network. It has no state and may be shared; buffers belong to the Trainer
// or the Predictor. All values are float32, one example after the other. Images are height × width
// × channels, sequences are time × features.
type layer interface {
	output() []int // shape of one example's output
	size() int     // number of parameters
	// tensors of the parameters, in order, with names and offsets within the layer
	tensors() []flat.Tensor
	flops() int64          // for one example forward; a multiplication with an addition counts as two
	scratch(batch int) int // number of float32s that forward saves for backward
	work(batch int) int    // number of float32s that forward and backward need temporarily
	init(params []float32, rng *rand.Rand)
	forward(p *pass)
	backward(p *pass)
	// onnx adds the layer to a graph as ONNX operators, with its tensors in g.own, and returns its
	// output.
	onnx(g *onnx.Graph, in []onnx.Value) onnx.Value
}

// pass is what a layer works on: its part of the parameters, and buffers as long as the batch.
type pass struct {
	n      int         // number of examples
	params []float32   // of the layer
	in     [][]float32 // n examples of each input; read only
	out    []float32
	dout   []float32   // gradient with respect to out; backward may overwrite it
	din    [][]float32 // gradient with respect to each input; nil if not needed
	// whether din[i] already holds the gradient from another reader of this input: add to it
	accumulate []bool
	// gradient of the parameters, written by backward; if nil, backward takes the step itself
	grad []float32
	// whether nobody reads that gradient, so that backward may stop once it has din
	frozen    bool
	rate      float32    // learning rate of that step: params += -rate · gradient
	scratch   []float32  // saved by forward for backward; nil unless train
	rows      *rowSet    // for lookups: the rows that backward wrote to grad
	work      []float32  // temporary memory, shared by all layers
	int8Work  []int8     // the same for layers with int8 weights
	int32Work []int32    // the same
	train     bool       // whether dropout is active
	rng       *rand.Rand // random source of dropout; nil unless train
}

// gradTarget says where the gradient of params[from:to] goes: dst = beta·dst + alpha·gradient.
// Without a gradient buffer this is a step of plain SGD on the parameters themselves, which saves a
// separate pass over them.
func (p *pass) gradTarget(from, to int) (dst []float32, alpha, beta float32) {
	if p.grad != nil {
		return p.grad[from:to], 1, 0
	}
	return p.params[from:to], -p.rate, 1
}

// biasGrad computes the gradient of the n biases at params[at:]: the column sums of the rows of
// dout.
func (p *pass) biasGrad(at, n int, dout []float32, rows int) {
	dst, alpha, beta := p.gradTarget(at, at+n)
	if beta == 0 {
		clear(dst)
	}
	kernel.AddColumnSums(dst, dout, rows, n, alpha)
}

// beta is the factor for the present content of din[i]: 1 to add to it, 0 to overwrite it.
func (p *pass) beta(i int) float32 {
	if p.accumulate[i] {
		return 1
	}
	return 0
}

// writeInputGrad writes factor·d to din[i] from an offset on, or adds it. Multiplying the present
// content by beta would keep a NaN of an earlier batch.
func (p *pass) writeInputGrad(i, at int, factor float32, d []float32) {
	din := p.din[i][at:][:len(d)]
	if !p.accumulate[i] {
		clear(din)
	}
	kernel.Axpy(din, factor, d)
}

// inputGradBuffer returns the first n values of din[i], ready to be added to; nil if they are not
// needed.
func (p *pass) inputGradBuffer(i, n int) []float32 {
	if p.din[i] == nil {
		return nil
	}
	if !p.accumulate[i] {
		clear(p.din[i][:n])
	}
	return p.din[i][:n]
}

// stateless is embedded by layers without parameters and buffers.
type stateless struct{}

func (stateless) size() int                  { return 0 }
func (stateless) tensors() []flat.Tensor     { return nil }
func (stateless) scratch(int) int            { return 0 }
func (stateless) work(int) int               { return 0 }
func (stateless) init([]float32, *rand.Rand) {}

// glorot draws weights uniformly from ±sqrt(6/(in+out)) (Glorot and Bengio 2010, §4.2), where in
// and out are the numbers of inputs and outputs, with the same bits on every processor. It draws
// output by output, the order of files, so that a seed keeps its meaning whatever the order in
// memory.
func glorot(weights []float32, in, out, outputs int, rng *rand.Rand) {
	bound := math.Sqrt(6 / float64(in+out))
	for o := range outputs {
		for i := o; i < len(weights); i += outputs {
			u := float64(rng.Float64()*2) - 1
			weights[i] = float32(u * bound)
		}
	}
}
