package nn

import (
	"math/rand/v2"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// dense is a fully connected layer. It computes out = act(in·W + b) over the last axis of its
// input, where W has the shape inputs × outputs. Positions along the other axes are treated as
// additional rows.
type dense struct {
	shape           []int // shape of one example's output
	positions       int
	inputs, outputs int
	act             kernel.Activation
}

func newDense(l LayerSpec, in [][]int) (layer, error) {
	if err := CheckRange("units", l.Units, 1, MaxWidth); err != nil {
		return nil, err
	}
	act, ok := activations[l.Activation]
	if !ok {
		return nil, errActivation(l.Activation)
	}
	last := len(in[0]) - 1
	d := &dense{shape: slices.Clone(in[0]), inputs: in[0][last], outputs: l.Units, act: act}
	d.positions, d.shape[last] = flat.NumElements(in[0][:last]), l.Units
	return d, nil
}

func (d *dense) output() []int   { return d.shape }
func (d *dense) weights() int    { return d.inputs * d.outputs }
func (d *dense) size() int       { return d.weights() + d.outputs }
func (d *dense) scratch(int) int { return 0 }
func (d *dense) flops() int64    { return 2 * int64(d.positions) * int64(d.weights()) }

func (d *dense) tensors() []flat.Tensor {
	return []flat.Tensor{
		{Name: "weight", Shape: []int{d.inputs, d.outputs}, Weight: true},
		{Name: "bias", Shape: []int{d.outputs}, Offset: d.weights()},
	}
}

func (d *dense) init(params []float32, rng *rand.Rand) {
	glorot(params[:d.weights()], d.inputs, d.outputs, d.outputs, rng)
	clear(params[d.weights():])
}

func (d *dense) work(int) int { return kernel.NTScratch }

// matrix wraps data as a contiguous row-major matrix.
func matrix(data []float32, columns int) kernel.Matrix {
	return kernel.Matrix{Data: data, Stride: columns}
}

func (d *dense) forward(p *pass) {
	w, bias := p.params[:d.weights()], p.params[d.weights():]
	kernel.NN(matrix(p.out, d.outputs), matrix(p.in[0], d.inputs), matrix(w, d.outputs),
		p.n*d.positions, d.outputs, d.inputs,
		kernel.Epilogue{Bias: bias, Activation: d.act})
}

func (d *dense) backward(p *pass) {
	rows, w := p.n*d.positions, d.weights()
	dout := matrix(p.dout, d.outputs)
	kernel.ActivationGrad(p.dout[:rows*d.outputs], p.out[:rows*d.outputs], d.act)
	for i, limit := 0, d.backwardChunk(rows); i < d.inputs; i += limit {
		inputs := min(limit, d.inputs-i)
		from, to := i*d.outputs, (i+inputs)*d.outputs
		if p.din[0] != nil { // The input gradient needs the weights from before this step's update.
			kernel.NT(matrix(p.din[0][i:], d.inputs), dout, matrix(p.params[from:to], d.outputs), rows,
				inputs, d.outputs, p.beta(0), p.work)
		}
		if !p.frozen {
			dst, alpha, beta := p.gradTarget(from, to)
			kernel.TN(matrix(dst, d.outputs), matrix(p.in[0][i:], d.inputs), dout, inputs, d.outputs, rows,
				alpha, beta)
		}
	}
	if !p.frozen {
		p.biasGrad(w, d.outputs, p.dout, rows)
	}
}

// backwardChunk returns the number of inputs that the backward pass handles at a time. The pass
// first computes the input gradient and then the weight gradient, and both steps may access the
// weights. With a small batch and a large weight matrix, memory bandwidth is the bottleneck. Small
// chunks keep the weights in the CPU cache for the second step.
func (d *dense) backwardChunk(rows int) int {
	const few, large, part = 16, 1 << 18, 48
	if rows < few && d.weights() > large && d.outputs >= 256 && d.outputs <= 1024 {
		return part
	}
	return d.inputs
}

// onnx exports the layer as MatMul and Add. MatMul accepts any number of leading axes. In an int8
// graph, MatMul must read its rows directly from DequantizeLinear; otherwise onnxruntime would
// quantise them a second time.
func (d *dense) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	x := g.ToChannelsLast(in[0])
	if g.Quantised {
		x = g.QuantisedRows(x, d.inputs)
	}
	y := g.Binary("Add", g.Binary("MatMul", x, g.AddWeight(g.LayerWeights[0].Transposed(1, 0))),
		g.AddWeight(g.LayerWeights[1]))
	y = g.Activate(y, d.act)
	if g.Quantised && len(d.shape) > 1 {
		y = g.Reshape(y, d.shape...)
	}
	return onnx.Value{Name: y, Shape: d.shape}
}

// denseInt8 is a dense layer with int8 weights.
type denseInt8 struct {
	*dense
	weights int8Matrix
}

func (d *dense) int8(ts []flat.Int8Tensor) int8Layer {
	return &denseInt8{d, newInt8Matrix(ts[0], ts[1].Floats, d.inputs, d.outputs)}
}

// work returns how many floats of scratch space the layer needs. It needs one per input row, to
// hold the row's quantisation scale.
func (d *denseInt8) work(batch int) int { return batch * d.positions }

func (d *denseInt8) intWork(batch int) (bytes, words int) {
	rows := batch * d.positions
	return rows * d.weights.stride(), d.weights.sumsLen(rows)
}

func (d *denseInt8) forward(p *pass) {
	rows := p.n * d.positions
	quantiseRows(p.int8Work, d.weights.stride(), p.work[:rows], p.in[0], d.inputs)
	d.weights.multiply(p.out, d.outputs, p.int8Work, p.work[:rows], d.act, p.int32Work)
}
