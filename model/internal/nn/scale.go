package nn

import (
	"math/rand/v2"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// scale is a layer that computes out = act(in·weight + bias), with one weight and one bias per
// channel. It is used to normalise inputs, to rescale a label, or as a batch norm with fixed
// statistics. Its weights are not quantised or pruned, because they are few and vary too much in
// magnitude.
type scale struct {
	shape    []int
	channels int
	// row is the number of values that are processed at once. For an image, it is the size of one
	// row of pixels. For other inputs, it is the number of channels.
	row int
	act kernel.Activation
}

func newScale(l LayerSpec, in [][]int) (layer, error) {
	act, ok := activations[l.Activation]
	if !ok {
		return nil, errActivation(l.Activation)
	}
	shape := in[0]
	last := len(shape) - 1
	return &scale{shape, shape[last], flat.NumElements(shape[min(1, last):]), act}, nil
}

func (s *scale) output() []int   { return s.shape }
func (s *scale) size() int       { return 2 * s.channels }
func (s *scale) flops() int64    { return 2 * int64(flat.NumElements(s.shape)) }
func (s *scale) scratch(int) int { return 0 }
func (s *scale) work(int) int    { return 2 * s.row }

func (s *scale) tensors() []flat.Tensor {
	return []flat.Tensor{
		{Name: "weight", Shape: []int{s.channels}},
		{Name: "bias", Shape: []int{s.channels}, Offset: s.channels},
	}
}

func (s *scale) init(params []float32, _ *rand.Rand) {
	for i := range s.channels {
		params[i], params[s.channels+i] = 1, 0
	}
}

func (s *scale) forward(p *pass) {
	weight, bias := p.work[:s.row], p.work[s.row:][:s.row]
	tile(weight, p.params[:s.channels])
	tile(bias, p.params[s.channels:])
	all := p.n * flat.NumElements(s.shape)
	for at := 0; at < all; at += s.row {
		out := p.out[at:][:s.row]
		kernel.Multiply(out, p.in[0][at:], weight)
		kernel.Add(out, out, bias)
	}
	kernel.Activate(p.out[:all], p.out[:all], s.act)
}

func (s *scale) backward(p *pass) {
	all := p.n * flat.NumElements(s.shape)
	kernel.ActivationGrad(p.dout[:all], p.out[:all], s.act)
	if p.din[0] != nil { // The input gradient needs the weights from before this step's update.
		s.backwardInput(p)
	}
	if p.frozen {
		return
	}
	sums := p.work[:s.row]
	clear(sums)
	for at := 0; at < all; at += s.row {
		kernel.AddProduct(sums, p.dout[at:], p.in[0][at:])
	}
	p.biasGrad(0, s.channels, sums, s.row/s.channels)
	p.biasGrad(s.channels, s.channels, p.dout, all/s.channels)
}

// backwardInput computes the input gradient. p.dout must already hold the gradient with respect to
// the pre-activation output.
func (s *scale) backwardInput(p *pass) {
	weight, din := p.work[:s.row], p.din[0][:p.n*flat.NumElements(s.shape)]
	tile(weight, p.params[:s.channels])
	if !p.accumulate[0] {
		clear(din)
	}
	for at := 0; at < len(din); at += s.row {
		kernel.AddProduct(din[at:][:s.row], p.dout[at:], weight)
	}
}

func (s *scale) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v := in[0]
	v.Name = g.Activate(affine(g, v.Name, perChannel(v)...), s.act)
	return v
}
