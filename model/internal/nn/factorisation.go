package nn

import (
	"fmt"
	"math/rand/v2"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// factorisation is a layer that scores items for a user by matrix factorisation (Koren, Bell and
// Volinsky 2009, eq. 4): μ + b_u + b_i + p_u·q_i. It reads one user vector and one or more item
// vectors of the same length. The last value of each vector is its bias, b_u or b_i.
type factorisation struct{ items, dim int }

func newFactorisation(_ LayerSpec, in [][]int) (layer, error) {
	user, item := in[0], in[1]
	f := factorisation{dim: user[len(user)-1]}
	f.items = flat.NumElements(item) / f.dim
	if f.dim < 2 || flat.NumElements(user) != f.dim || item[len(item)-1] != f.dim {
		return nil, fmt.Errorf("the inputs have shapes %v and %v; expected one user vector and one or "+
			"more item vectors, all with the same length of at least 2", user, item)
	}
	return f, nil
}

func (f factorisation) output() []int   { return []int{f.items} }
func (f factorisation) size() int       { return 1 }
func (f factorisation) scratch(int) int { return 0 }
func (f factorisation) work(int) int    { return 0 }
func (f factorisation) flops() int64 {
	return 2 * int64(f.items) * int64(f.dim)
}
func (f factorisation) tensors() []flat.Tensor {
	return []flat.Tensor{{Name: "bias", Shape: []int{1}}}
}
func (f factorisation) init(params []float32, _ *rand.Rand) { clear(params) }

func (f factorisation) forward(p *pass) {
	last := f.dim - 1
	for e := range p.n {
		user, items := f.vectors(p.in, e)
		for i := range f.items {
			item := items[i*f.dim:][:f.dim]
			p.out[e*f.items+i] = p.params[0] + user[last] + item[last] + kernel.Dot(user[:last], item[:last])
		}
	}
}

// vectors returns the user vector and the item vectors of example e.
func (f factorisation) vectors(of [][]float32, e int) (user, items []float32) {
	n := f.items * f.dim
	return of[0][e*f.dim:][:f.dim], of[1][e*n:][:n]
}

func (f factorisation) backward(p *pass) {
	dout := p.dout[:p.n*f.items]
	for i, d := range p.din {
		if d != nil && !p.accumulate[i] {
			clear(d)
		}
	}
	for e := range p.n {
		user, items := f.vectors(p.in, e)
		for i := range f.items {
			f.backwardScore(p, e, i, dout[e*f.items+i], user, items[i*f.dim:][:f.dim])
		}
	}
	p.biasGrad(0, 1, dout, len(dout))
}

// backwardScore backpropagates the gradient d of item i's score in example e. It adds the result to
// the gradients of the user vector and the item vector.
func (f factorisation) backwardScore(p *pass, e, i int, d float32, user, item []float32) {
	last := f.dim - 1
	if p.din[0] != nil {
		du := p.din[0][e*f.dim:][:f.dim]
		kernel.Axpy(du[:last], d, item[:last])
		du[last] += d
	}
	if p.din[1] != nil {
		di := p.din[1][(e*f.items+i)*f.dim:][:f.dim]
		kernel.Axpy(di[:last], d, user[:last])
		di[last] += d
	}
}

func (f factorisation) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	p, ofUser := g.Split(g.Reshape(in[0].Name, 1, f.dim), f.dim-1, 1)
	q, ofItem := g.Split(g.Reshape(in[1].Name, f.items, f.dim), f.dim-1, 1)
	score := g.Binary("MatMul", q, g.Transpose(p, 0, 2, 1))
	score = g.Binary("Add", g.Binary("Add", score, ofItem), ofUser)
	score = g.Binary("Add", score, g.AddWeight(g.LayerWeights[0]))
	return onnx.Value{Name: g.Reshape(score, f.items), Shape: f.output()}
}
