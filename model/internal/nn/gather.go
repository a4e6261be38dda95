package nn

import (
	"choir.example/internal/config/setting"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// gather is a layer that copies values from its input in any order and into any shape. It can
// transpose, repeat and reshape.
type gather struct {
	stateless
	shape   []int
	runs    [][]int
	in, out int // number of input and output values per example
}

func newGather(l LayerSpec, in [][]int) (layer, error) {
	if err := checkShape(l.Shape); err != nil {
		return nil, setting.Errorf("shape", ": %w", err)
	}
	g := gather{shape: l.Shape, runs: l.Runs, in: flat.NumElements(in[0]),
		out: flat.NumElements(l.Shape)}
	left := g.out
	for _, r := range l.Runs {
		if len(r) != 3 || r[1] < 1 || r[1] > left || !isRunWithin(r[0], r[1], r[2], g.in) {
			return nil, setting.Errorf("runs", " contains %v; each entry must be [first, count, step] and "+
				"stay within the %d input values, and the counts must add up to %d",
				r[:min(len(r), 4)], g.in, g.out)
		}
		left -= r[1]
	}
	if left > 0 {
		return nil, setting.Errorf("runs", " selects %d values; expected %d", g.out-left, g.out)
	}
	return g, nil
}

func isRunWithin(first, count, step, n int) bool {
	last := int64(first) + int64(count-1)*int64(step)
	return first >= 0 && first < n && step > -n && step < n && last >= 0 && last < int64(n)
}

// RunsOf compresses a list of input indices into the arithmetic sequences that a gather layer
// stores. Each sequence has the form [first, count, step].
func RunsOf(places []int32) (runs [][]int) {
	for len(places) > 0 {
		n, step := 1, int32(0)
		if len(places) > 1 {
			step = places[1] - places[0]
		}
		for n < len(places) && places[n]-places[n-1] == step {
			n++
		}
		runs, places = append(runs, []int{int(places[0]), n, int(step)}), places[n:]
	}
	return runs
}

// IndicesOf is the inverse of RunsOf.
func IndicesOf(runs [][]int) (places []int) {
	for _, r := range runs {
		for i := range r[1] {
			places = append(places, r[0]+i*r[2])
		}
	}
	return places
}

func (l gather) output() []int { return l.shape }
func (l gather) flops() int64  { return 0 }

func (l gather) forward(p *pass) {
	out := p.out
	for e := range p.n {
		in := p.in[0][e*l.in:][:l.in]
		for _, r := range l.runs {
			first, step := r[0], r[2]
			for i := range out[:r[1]] {
				out[i] = in[first+i*step]
			}
			out = out[r[1]:]
		}
	}
}

func (l gather) backward(p *pass) {
	dout, all := p.dout, p.inputGradBuffer(0, p.n*l.in)
	if all == nil {
		return
	}
	for e := range p.n {
		din := all[e*l.in:][:l.in]
		for _, r := range l.runs {
			first, step := r[0], r[2]
			for i, d := range dout[:r[1]] {
				din[first+i*step] += d
			}
			dout = dout[r[1]:]
		}
	}
}

func (l gather) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	x := g.Gather(g.Reshape(g.ToChannelsLast(in[0]), l.in), g.Ints(IndicesOf(l.runs)...), 1)
	return onnx.Value{Name: g.Reshape(x, l.shape...), Shape: l.shape}
}
