package nn

import (
	"fmt"

	"choir.example/internal/leaf/setting"
	"choir.example/model/internal/onnx"
)

// selection passes on parts of its input. It takes the numbers out of a row that also has ids.
type selection struct {
	stateless
	spans   [][]int
	in, out int // number of values in an example
}

func newSelect(l LayerSpec, in [][]int) (layer, error) {
	if len(in[0]) != 1 {
		return nil, fmt.Errorf("its input has the shape %v, want one axis", in[0])
	}
	out, err := spanned(l.Spans, in[0][0])
	return selection{spans: l.Spans, in: in[0][0], out: out}, err
}

// spanned returns the number of places in the spans. They must rise, and lie within the width.
func spanned(spans [][]int, width int) (n int, err error) {
	if len(spans) == 0 {
		return 0, setting.Errorf("spans", " is missing, want parts of the input such as [[0, 4]]")
	}
	end := 0
	for _, s := range spans {
		if len(s) != 2 || s[0] < end || s[1] <= s[0] || s[1] > width {
			return 0, setting.Errorf("spans", " has %v, want [first, last + 1] within %d to %d",
				s, end, width)
		}
		n, end = n+s[1]-s[0], s[1]
	}
	return n, nil
}

// places lists the places in the spans.
func places(spans [][]int) (all []int) {
	for _, s := range spans {
		for place := s[0]; place < s[1]; place++ {
			all = append(all, place)
		}
	}
	return all
}

func (l selection) output() []int { return []int{l.out} }
func (l selection) flops() int64  { return 0 }

func (l selection) forward(p *pass) {
	out := p.out
	for i := range p.n {
		for _, s := range l.spans {
			out = out[copy(out, p.in[0][i*l.in+s[0]:i*l.in+s[1]]):]
		}
	}
}

func (l selection) backward(p *pass) {
	if p.din[0] == nil {
		return
	}
	if !p.add[0] {
		clear(p.din[0][:p.n*l.in])
	}
	dout := p.dout
	for i := range p.n {
		for _, s := range l.spans {
			p.passBack(0, i*l.in+s[0], 1, dout[:s[1]-s[0]])
			dout = dout[s[1]-s[0]:]
		}
	}
}

func (l selection) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	return onnx.Value{Name: g.Gather(in[0].Name, g.Ints(places(l.spans)...), 1), Shape: l.output()}
}
