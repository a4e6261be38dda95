package nn

import (
	"fmt"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// add is a layer that sums its inputs, as in a residual connection (He et al. 2016, §3.2).
type add struct {
	stateless
	shape  []int
	inputs int
}

func newAdd(_ LayerSpec, in [][]int) (layer, error) {
	for _, shape := range in[1:] {
		if !slices.Equal(shape, in[0]) {
			return nil, fmt.Errorf("the inputs have shapes %v and %v; the shapes must be equal",
				in[0], shape)
		}
	}
	return add{shape: in[0], inputs: len(in)}, nil
}

func (a add) output() []int { return a.shape }
func (a add) flops() int64  { return int64(flat.NumElements(a.shape)) * int64(a.inputs-1) }

func (a add) forward(p *pass) {
	size := p.n * flat.NumElements(a.shape)
	kernel.Add(p.out[:size], p.in[0][:size], p.in[1][:size])
	for _, in := range p.in[2:] {
		kernel.Add(p.out[:size], p.out[:size], in[:size])
	}
}

func (a add) backward(p *pass) {
	for i := range p.din {
		p.giveInput(i, p.dout[:p.n*flat.NumElements(a.shape)])
	}
}

// giveInput stores the given gradient as the gradient of input i. If another layer has already
// written a gradient for that input, giveInput adds to it instead.
func (p *pass) giveInput(i int, gradient []float32) {
	switch din := p.din[i]; {
	case din == nil:
	case p.accumulate[i]:
		kernel.Add(din[:len(gradient)], din[:len(gradient)], gradient)
	default:
		copy(din, gradient)
	}
}

func (a add) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	names, v := g.AlignLayouts(in)
	v.Name = names[0]
	for _, name := range names[1:] {
		v.Name = g.Binary("Add", v.Name, name)
	}
	return v
}
