package nn

import (
	"fmt"

	"choir.example/internal/kernel"
	"choir.example/model/internal/onnx"
)

// dot is a layer that computes the dot product of each vector in its first input with each vector
// in its second, as in DLRM's feature interactions (Naumov et al. 2019). Inputs of shapes [b, m, k]
// and [b, n, k] give an output of shape [b, m, n].
type dot struct {
	stateless
	b, m, n, k int
}

// maxProducts is the maximum number of multiplications per example in a dot layer.
const maxProducts = 1 << 28

func newDot(_ LayerSpec, in [][]int) (layer, error) {
	x, y := in[0], in[1]
	if len(x) != 3 || len(y) != 3 || x[0] != y[0] || x[2] != y[2] {
		return nil, fmt.Errorf("the inputs have shapes %v and %v; expected [b, m, k] and [b, n, k]", x, y)
	}
	d := dot{b: x[0], m: x[1], n: y[1], k: x[2]}
	if d.flops() > 2*maxProducts {
		return nil, fmt.Errorf("inputs of shapes %v and %v need more than 2^28 multiplications", x, y)
	}
	return d, nil
}

func (d dot) output() []int { return []int{d.b, d.m, d.n} }
func (d dot) flops() int64  { return 2 * int64(d.b*d.m*d.k) * int64(d.n) }

// pair returns the offsets of the two input vectors whose dot product is output i.
func (d dot) pair(i int) (x, y int) { return i / d.n * d.k, (i/(d.m*d.n)*d.n + i%d.n) * d.k }

func (d dot) forward(p *pass) {
	for i := range p.n * d.b * d.m * d.n {
		x, y := d.pair(i)
		p.out[i] = kernel.Dot(p.in[0][x:][:d.k], p.in[1][y:][:d.k])
	}
}

func (d dot) backward(p *pass) {
	dx, dy := p.inputGradBuffer(0, p.n*d.b*d.m*d.k), p.inputGradBuffer(1, p.n*d.b*d.n*d.k)
	for i, dout := range p.dout[:p.n*d.b*d.m*d.n] {
		x, y := d.pair(i)
		if dx != nil {
			kernel.Axpy(dx[x:][:d.k], dout, p.in[1][y:][:d.k])
		}
		if dy != nil {
			kernel.Axpy(dy[y:][:d.k], dout, p.in[0][x:][:d.k])
		}
	}
}

func (d dot) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	x := g.Binary("MatMul", g.ToChannelsLast(in[0]), g.Transpose(g.ToChannelsLast(in[1]), 0, 1, 3, 2))
	return onnx.Value{Name: x, Shape: d.output()}
}
