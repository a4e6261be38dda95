package nn

import (
	"choir.example/internal/config/setting"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// shuffle is a layer that permutes channels so that the next grouped convolution reads channels
// from every group (Zhang et al. 2018, ShuffleNet, §3.1). It transposes the channel order from
// groups × n to n × groups.
type shuffle struct {
	stateless
	shape    []int
	channels int
	from     []int // input channel for each output channel
}

func newShuffle(l LayerSpec, in [][]int) (layer, error) {
	c := in[0][len(in[0])-1]
	if l.Groups < 2 || c%l.Groups != 0 {
		return nil, setting.Errorf("groups", " is %d; expected a number of at least 2 that divides the "+
			"%d channels", l.Groups, c)
	}
	s := shuffle{shape: in[0], channels: c, from: make([]int, c)}
	for i := range s.from {
		s.from[i] = i%l.Groups*(c/l.Groups) + i/l.Groups
	}
	return s, nil
}

func (s shuffle) output() []int { return s.shape }
func (s shuffle) flops() int64  { return 0 }

func (s shuffle) forward(p *pass) {
	for at := 0; at < p.n*flat.NumElements(s.shape); at += s.channels {
		in, out := p.in[0][at:][:s.channels], p.out[at:][:s.channels]
		for i, from := range s.from {
			out[i] = in[from]
		}
	}
}

func (s shuffle) backward(p *pass) {
	for at := 0; at < p.n*flat.NumElements(s.shape); at += s.channels {
		din, dout := p.din[0][at:][:s.channels], p.dout[at:][:s.channels]
		if p.accumulate[0] {
			for i, from := range s.from {
				din[from] += dout[i]
			}
			continue
		}
		for i, from := range s.from {
			din[from] = dout[i]
		}
	}
}

// onnx adds operators that shuffle the channels. They split the channel axis into two axes and swap
// those axes.
func (s shuffle) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v, per := in[0], s.from[1]
	groups, positions := s.channels/per, flat.NumElements(s.shape)/s.channels
	if v.ChannelsFirst {
		x := g.Transpose(g.Reshape(v.Name, groups, per, positions), 0, 2, 1, 3)
		return imageValue(g.Reshape(x, s.channels, s.shape[0], s.shape[1]), s.shape)
	}
	x := g.Transpose(g.Reshape(v.Name, positions, groups, per), 0, 1, 3, 2)
	return onnx.Value{Name: g.Reshape(x, s.shape...), Shape: s.shape}
}
