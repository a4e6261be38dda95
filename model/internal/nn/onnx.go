package nn

import (
	"slices"

	"choir.example/model/internal/onnx"
)

// ONNX adds the network's layers to the graph and returns the last layer's output. weights holds
// the network's tensors in order.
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

// ReadsIDs reports whether the input is read only by embedding layers, and so consists only of ids.
func (n *Network) ReadsIDs() bool {
	return !slices.ContainsFunc(n.nodes, func(at node) bool {
		return at.table == nil && slices.ContainsFunc(at.inputs, func(from int) bool { return from < 0 })
	})
}

// affine adds operators that scale and shift each channel of x. The gain and bias are reshaped to
// the given shape, which must broadcast along x's channel axis.
func affine(g *onnx.Graph, x string, shape ...int) string {
	gain, bias := g.LayerWeights[0], g.LayerWeights[1]
	gain.Shape, bias.Shape = shape, shape
	return g.Binary("Add", g.Binary("Mul", x, g.AddWeight(gain)), g.AddWeight(bias))
}

// ONNX's image operators expect channels first, whereas choir stores images with channels last. A
// value is transposed only when an operator needs the other order, so there are no transposes
// between consecutive convolutions.

// imageValue returns an ONNX value for an image whose layout is channels first.
func imageValue(name string, shape []int) onnx.Value {
	return onnx.Value{Name: name, Shape: shape, ChannelsFirst: true}
}

// windowAttributes returns the ONNX attributes for the size and stride of a square window.
func windowAttributes(kernel, stride int) []onnx.Attribute {
	return []onnx.Attribute{onnx.IntsAttribute("kernel_shape", kernel, kernel),
		onnx.IntsAttribute("strides", stride, stride)}
}
