package nn

import (
	"slices"

	"choir.example/model/internal/onnx"
)

// ONNX adds the layers to a graph, with their tensors in order, and returns the last one's value.
func (n *Network) ONNX(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value {
	values := make([]onnx.Value, len(n.nodes))
	for i := range n.nodes {
		at := &n.nodes[i]
		in := make([]onnx.Value, len(at.inputs))
		for k, from := range at.inputs {
			in[k] = input
			if from >= 0 {
				in[k] = values[from]
			}
		}
		own := len(at.tensors())
		g.Layer, g.Kind, g.LayerWeights, weights = at.name, at.kind, weights[:own], weights[own:]
		values[i] = at.layer.onnx(g, in)
	}
	return values[len(values)-1]
}

// ReadsIDs reports whether only layers that look up ids read the input.
func (n *Network) ReadsIDs() bool {
	return !slices.ContainsFunc(n.nodes, func(at node) bool {
		return at.table == nil && slices.ContainsFunc(at.inputs, func(from int) bool { return from < 0 })
	})
}

// affine scales and shifts each channel. shape says where the channels are.
func affine(g *onnx.Graph, x string, shape ...int) string {
	gain, bias := g.LayerWeights[0], g.LayerWeights[1]
	gain.Shape, bias.Shape = shape, shape
	return g.Binary("Add", g.Binary("Mul", x, g.AddWeight(gain)), g.AddWeight(bias))
}

// ONNX's image operators need channels before height and width, while our images have channels
// last. A value is only transposed if an operator needs the other order, so nothing is transposed
// between convolutions.

// imageValue returns a value with channels first.
func imageValue(name string, shape []int) onnx.Value {
	return onnx.Value{Name: name, Shape: shape, ChannelsFirst: true}
}

// windowAttributes returns the attributes of a window.
func windowAttributes(kernel, stride int) []onnx.Attribute {
	return []onnx.Attribute{onnx.IntsAttribute("kernel_shape", kernel, kernel),
		onnx.IntsAttribute("strides", stride, stride)}
}
