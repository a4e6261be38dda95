package nn

import (
	"fmt"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// multiply is a layer that multiplies two inputs elementwise. The second input may instead have one
// value per channel, as in squeeze-and-excitation (Hu et al. 2018, §3.2).
type multiply struct {
	stateless
	shape   []int
	values  int // number of values per example in the first input
	factors int // number of values per example in the second input
}

func newMultiply(_ LayerSpec, in [][]int) (layer, error) {
	m := multiply{shape: in[0], values: flat.NumElements(in[0]), factors: flat.NumElements(in[1])}
	c := in[0][len(in[0])-1]
	if !slices.Equal(in[0], in[1]) && (m.factors != c || in[1][len(in[1])-1] != c) {
		return nil, fmt.Errorf("the inputs have shapes %v and %v; the shapes must be equal, or the "+
			"second input must have one value for each of the %d channels", in[0], in[1], c)
	}
	return m, nil
}

func (m multiply) output() []int { return m.shape }
func (m multiply) flops() int64  { return int64(m.values) }
func (m multiply) work(int) int  { return m.values }

// broadcast returns the layer's second input for one example, repeated to match the shape of the
// first input.
func (m multiply) broadcast(p *pass, example int) []float32 {
	factors := p.in[1][example*m.factors:][:m.factors]
	if m.factors == m.values {
		return factors
	}
	tile(p.work[:m.values], factors)
	return p.work[:m.values]
}

func (m multiply) forward(p *pass) {
	for i := range p.n {
		kernel.Multiply(p.out[i*m.values:][:m.values], p.in[0][i*m.values:], m.broadcast(p, i))
	}
}

func (m multiply) backward(p *pass) {
	products := p.work[:m.values]
	for i := range p.n {
		dout := p.dout[i*m.values:][:m.values]
		if p.din[0] != nil {
			kernel.Multiply(products, dout, m.broadcast(p, i))
			p.writeInputGrad(0, i*m.values, 1, products)
		}
		if p.din[1] != nil {
			din := p.din[1][i*m.factors:][:m.factors]
			if !p.accumulate[1] {
				clear(din)
			}
			kernel.Multiply(products, dout, p.in[0][i*m.values:])
			kernel.AddColumnSums(din, products, m.values/m.factors, m.factors, 1)
		}
	}
}

func (m multiply) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	if slices.Equal(in[0].Shape, in[1].Shape) {
		names, v := g.AlignLayouts(in)
		v.Name = g.Binary("Mul", names[0], names[1])
		return v
	}
	v := in[0]
	v.Name = g.Binary("Mul", v.Name, g.Reshape(in[1].Name, perChannel(v)...))
	return v
}

// perChannel returns the shape that a vector with one value per channel needs in order to broadcast
// over v. All axes except the channel axis have length 1.
func perChannel(v onnx.Value) []int {
	shape, last := slices.Repeat([]int{1}, len(v.Shape)), len(v.Shape)-1
	if v.ChannelsFirst {
		shape[0] = v.Shape[last]
	} else {
		shape[last] = v.Shape[last]
	}
	return shape
}
