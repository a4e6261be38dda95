package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// ONNX's image operators need channels before height and width, while our images have channels
// last. A value is only transposed if an operator needs the other order, so nothing is transposed
// between convolutions.

// imageValue returns a value with channels first.
func imageValue(name string, shape []int) onnx.Value {
	return onnx.Value{Name: name, Shape: shape, ChannelsFirst: true}
}

// slide returns the attributes of a window.
func slide(kernel, stride int) []onnx.Attribute {
	return []onnx.Attribute{onnx.IntsAttribute("kernel_shape", kernel, kernel),
		onnx.IntsAttribute("strides", stride, stride)}
}

// onnx rounds the image of an example as a whole, as convInt8 does.
func (c *conv) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v := in[0]
	v.Name = g.Rounded(v.Name, flat.Values(v.Shape))
	return c.convolve(g, v)
}

// onnx rounds nothing, as a depthwise convolution computes in float32 even with int8 weights.
func (d *depthwise) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value { return d.convolve(g, in[0]) }

// convolve changes the weights from filters × kernel columns × rows × channels to ONNX's filters ×
// channels × rows × columns.
func (c *conv) convolve(g *onnx.Graph, v onnx.Value) onnx.Value {
	weights := g.Put(g.Own[0].Moved(0, 3, 2, 1))
	y := g.Op("Conv", []string{g.First(v), weights, g.Put(g.Own[1])}, append(slide(c.kernel, c.stride),
		onnx.IntAttribute("group", c.groups),
		onnx.IntsAttribute("pads", c.padding, c.padding, c.padding, c.padding))...)
	return imageValue(g.Activate(y, c.act), c.output())
}

func (p maxPool) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	return imageValue(g.Op("MaxPool", []string{g.First(in[0])}, p.slide()...), p.output())
}

func (p avgPool) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	window := p.slide()
	if p.padding > 0 {
		window = append(window, onnx.IntAttribute("count_include_pad", 1))
	}
	return imageValue(g.Op("AveragePool", []string{g.First(in[0])}, window...), p.output())
}

// slide returns the attributes of the pool's window.
func (p pool) slide() []onnx.Attribute {
	window := slide(p.kernel, p.stride)
	if n := p.padding; n > 0 {
		window = append(window, onnx.IntsAttribute("pads", n, n, n, n))
	}
	return window
}

func (p globalPool) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	axes := []int{1, 2}[:len(in[0].Shape)-1]
	if in[0].ChannelsFirst {
		axes = []int{2, 3}
	}
	y := g.Op("ReduceMean", []string{in[0].Name}, onnx.IntsAttribute("axes", axes...),
		onnx.IntAttribute("keepdims", 0))
	return onnx.Value{Name: y, Shape: p.output()}
}

// onnx splits the channels into two axes and swaps them.
func (s shuffle) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v, per := in[0], s.from[1]
	groups, positions := s.channels/per, flat.Values(s.shape)/s.channels
	if v.ChannelsFirst {
		x := g.Transpose(g.Reshape(v.Name, groups, per, positions), 0, 2, 1, 3)
		return imageValue(g.Reshape(x, s.channels, s.shape[0], s.shape[1]), s.shape)
	}
	x := g.Transpose(g.Reshape(v.Name, positions, groups, per), 0, 1, 3, 2)
	return onnx.Value{Name: g.Reshape(x, s.shape...), Shape: s.shape}
}
