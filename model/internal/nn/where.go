package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// where implements the "where" layer, which has three inputs: a condition and two alternatives. For
// each element, it outputs the first alternative if the condition is positive, and the second
// otherwise. Masking, maximum and clamping are built from this layer. The condition gets no
// gradient.
type where struct {
	stateless
	shape []int
}

func newWhere(l LayerSpec, in [][]int) (layer, error) {
	_, err := newAdd(l, in) // checks that the shapes are equal
	return where{shape: in[0]}, err
}

func (w where) output() []int { return w.shape }
func (w where) flops() int64  { return int64(flat.NumElements(w.shape)) }

// chosen returns the index of the input that output value i is taken from.
func (where) chosen(p *pass, i int) int {
	if p.in[0][i] > 0 {
		return 1
	}
	return 2
}

func (w where) forward(p *pass) {
	for i := range p.n * flat.NumElements(w.shape) {
		p.out[i] = p.in[w.chosen(p, i)][i]
	}
}

func (w where) backward(p *pass) {
	n := p.n * flat.NumElements(w.shape)
	din := [...][]float32{p.inputGradBuffer(0, n), p.inputGradBuffer(1, n), p.inputGradBuffer(2, n)}
	for i, d := range p.dout[:n] {
		if to := din[w.chosen(p, i)]; to != nil {
			to[i] += d
		}
	}
}

func (w where) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	names, v := g.AlignLayouts(in)
	names[0] = g.Binary("Greater", names[0], g.Scalar(0))
	v.Name = g.Op("Where", names)
	return v
}
