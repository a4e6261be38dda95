package nn

import (
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// selection is a layer that outputs selected index ranges (spans) of its input. It is used to
// extract the numeric features from a row that also contains ids.
type selection struct {
	stateless
	spans   [][]int
	in, out int // number of input and output values per example
}

func newSelect(l LayerSpec, in [][]int) (layer, error) {
	if len(in[0]) != 1 {
		return nil, fmt.Errorf("the input has shape %v; expected a single axis", in[0])
	}
	out, err := spanLen(l.Spans, in[0][0])
	return selection{spans: l.Spans, in: in[0][0], out: out}, err
}

// spanLen returns the total length of the spans. It returns an error unless they are in increasing
// order, do not overlap and lie within width.
func spanLen(spans [][]int, width int) (n int, err error) {
	if len(spans) == 0 {
		return 0, setting.Errorf("spans", " is missing; expected index ranges of the input, such as "+
			"[[0, 4]]")
	}
	end := 0
	for _, s := range spans {
		if len(s) != 2 || s[0] < end || s[1] <= s[0] || s[1] > width {
			return 0, setting.Errorf("spans", " contains %v; expected a range [start, end], where end is "+
				"exclusive and both values are between %d and %d",
				s, end, width)
		}
		n, end = n+s[1]-s[0], s[1]
	}
	return n, nil
}

// spanIndices returns all indices that the spans cover.
func spanIndices(spans [][]int) (all []int) {
	for _, s := range spans {
		for place := s[0]; place < s[1]; place++ {
			all = append(all, place)
		}
	}
	return all
}

func (l selection) output() []int { return []int{l.out} }
func (l selection) flops() int64  { return 0 }

func (l selection) forward(p *pass)  { l.gather(p, p.n) }
func (l selection) backward(p *pass) { l.scatter(p, p.n) }

// gather copies the selected index ranges (l.spans) of each input row to the output.
func (l selection) gather(p *pass, rows int) {
	out := p.out
	for i := range rows {
		for _, s := range l.spans {
			out = out[copy(out, p.in[0][i*l.in+s[0]:i*l.in+s[1]]):]
		}
	}
}

// scatter computes the input gradient of a selection layer. It copies each value of the output
// gradient to the input position from which that output was selected.
func (l selection) scatter(p *pass, rows int) {
	if p.din[0] == nil {
		return
	}
	if !p.accumulate[0] {
		clear(p.din[0][:rows*l.in])
	}
	dout := p.dout
	for i := range rows {
		for _, s := range l.spans {
			p.writeInputGrad(0, i*l.in+s[0], 1, dout[:s[1]-s[0]])
			dout = dout[s[1]-s[0]:]
		}
	}
}

func (l selection) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	return onnx.Value{Name: g.Gather(in[0].Name, g.Ints(spanIndices(l.spans)...), 1),
		Shape: l.output()}
}

// channels is a layer that selects index ranges along the last axis of an image or a sequence.
type channels struct {
	selection // selects the channels of one pixel or time step
	shape     []int
	positions int
}

func newChannels(l LayerSpec, in [][]int) (layer, error) {
	last := len(in[0]) - 1
	if last == 0 {
		return newSelect(l, in)
	}
	out, err := spanLen(l.Spans, in[0][last])
	return channels{selection{spans: l.Spans, in: in[0][last], out: out},
		append(slices.Clone(in[0][:last]), out), flat.NumElements(in[0][:last])}, err
}

func (c channels) output() []int    { return c.shape }
func (c channels) forward(p *pass)  { c.gather(p, p.n*c.positions) }
func (c channels) backward(p *pass) { c.scatter(p, p.n*c.positions) }

func (c channels) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v, axis := in[0], len(c.shape)
	if v.ChannelsFirst {
		axis = 1
	}
	v.Name, v.Shape = g.Gather(v.Name, g.Ints(spanIndices(c.spans)...), axis), c.shape
	return v
}
