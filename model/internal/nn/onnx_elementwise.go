package nn

import (
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// onnx keeps the value's order of axes.
func (a activation) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	v := in[0]
	v.Name = g.Activate(v.Name, a.act)
	return v
}

// onnx adds nothing, because predictions drop nothing out.
func (d dropout) onnx(_ *onnx.Graph, in []onnx.Value) onnx.Value { return in[0] }

func (a add) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	names, v := g.Aligned(in)
	v.Name = names[0]
	for _, name := range names[1:] {
		v.Name = g.Binary("Add", v.Name, name)
	}
	return v
}

func (c concat) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	names, v := g.Aligned(in)
	axis := len(c.shape)
	if v.ChannelsFirst {
		axis = 1
	}
	v.Name, v.Shape = g.Op("Concat", names, onnx.IntAttribute("axis", axis)), c.shape
	return v
}

// onnx uses InstanceNormalization over everything behind an axis of groups, as opset 13 has neither
// group nor layer norm.
func (n *norm) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	switch v := in[0]; {
	case n.positions == 1: // only over the channels of each position
		hat := g.Reshape(n.groupsAlone(g, g.Reshape(g.Last(v), n.groups, n.channels/n.groups)),
			n.shape...)
		return onnx.Value{Name: affine(g, hat, n.channels), Shape: n.shape}
	case len(n.shape) == 3:
		hat := n.groupsAlone(g, g.Reshape(g.First(v), n.groups, flat.Values(n.shape)/n.groups))
		hat = g.Reshape(hat, n.channels, n.shape[0], n.shape[1])
		return imageValue(affine(g, hat, n.channels, 1, 1), n.shape)
	default: // a sequence
		hat := n.groupsAlone(g,
			g.Reshape(g.Transpose(v.Name, 0, 2, 1), n.groups, flat.Values(n.shape)/n.groups))
		hat = g.Transpose(g.Reshape(hat, n.channels, n.positions), 0, 2, 1)
		return onnx.Value{Name: affine(g, hat, n.channels), Shape: n.shape}
	}
}

func (n *norm) groupsAlone(g *onnx.Graph, x string) string {
	ones, zeros := make([]float32, n.groups), make([]float32, n.groups)
	for i := range ones {
		ones[i] = 1
	}
	in := []string{x, g.Floats("one", []int{n.groups}, ones), g.Floats("zero", []int{n.groups}, zeros)}
	return g.Op("InstanceNormalization", in, onnx.FloatAttribute("epsilon", normEpsilon))
}

// affine scales and shifts each channel. shape says where the channels are.
func affine(g *onnx.Graph, x string, shape ...int) string {
	gain, bias := g.Own[0], g.Own[1]
	gain.Shape, bias.Shape = shape, shape
	return g.Binary("Add", g.Binary("Mul", x, g.Put(gain)), g.Put(bias))
}
