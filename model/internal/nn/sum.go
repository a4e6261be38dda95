package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// summation is a layer that sums over the last axis of its input. It adds in float32, in index
// order.
type summation struct {
	stateless
	shape       []int
	sums, terms int // number of sums per example, and of terms per sum
}

func newSum(_ LayerSpec, in [][]int) (layer, error) {
	last := len(in[0]) - 1
	s := summation{shape: in[0][:last:last], terms: in[0][last]}
	if last == 0 {
		s.shape = []int{1}
	}
	s.sums = flat.NumElements(s.shape)
	return s, nil
}

func (s summation) output() []int { return s.shape }
func (s summation) flops() int64  { return int64(s.sums) * int64(s.terms) }

func (s summation) forward(p *pass) {
	for i := range p.n * s.sums {
		var total float32
		for _, x := range p.in[0][i*s.terms:][:s.terms] {
			total += x
		}
		p.out[i] = total
	}
}

func (s summation) backward(p *pass) {
	din := p.inputGradBuffer(0, p.n*s.sums*s.terms)
	for i := range din {
		din[i] += p.dout[i/s.terms]
	}
}

func (s summation) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	x := g.Binary("ReduceSum", g.ToChannelsLast(in[0]), g.Ints(len(in[0].Shape)))
	return onnx.Value{Name: g.Reshape(x, s.shape...), Shape: s.shape}
}
