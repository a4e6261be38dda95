package nn

import (
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// concat is a layer that concatenates its inputs along the last axis. All other axes must be equal.
type concat struct {
	stateless
	shape     []int
	positions int
	widths    []int // length of each input's last axis
}

func newConcat(_ LayerSpec, in [][]int) (layer, error) {
	last := len(in[0]) - 1
	c := concat{shape: slices.Clone(in[0]), positions: flat.NumElements(in[0][:last])}
	c.shape[last] = 0
	for _, shape := range in {
		if len(shape) != last+1 || !slices.Equal(shape[:last], in[0][:last]) {
			return nil, fmt.Errorf("the inputs have shapes %v and %v, but may differ only in the last axis",
				in[0], shape)
		}
		c.widths = append(c.widths, shape[last])
		c.shape[last] += shape[last]
	}
	return c, nil
}

func (c concat) output() []int { return c.shape }
func (c concat) flops() int64  { return 0 }

func (c concat) forward(p *pass) {
	at := p.out
	for i := range p.n * c.positions {
		for k, width := range c.widths {
			copy(at[:width], p.in[k][i*width:])
			at = at[width:]
		}
	}
}

func (c concat) backward(p *pass) {
	at := p.dout
	for i := range p.n * c.positions {
		for k, width := range c.widths {
			if p.din[k] != nil {
				p.writeInputGrad(k, i*width, 1, at[:width])
			}
			at = at[width:]
		}
	}
}

func (c concat) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	names, v := g.AlignLayouts(in)
	axis := len(c.shape)
	if v.ChannelsFirst {
		axis = 1
	}
	v.Name, v.Shape = g.Op("Concat", names, onnx.IntAttribute("axis", axis)), c.shape
	return v
}
