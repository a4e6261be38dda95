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
		in := make([]onnx.Value, len(at.from))
		for k, from := range at.from {
			in[k] = input
			if from >= 0 {
				in[k] = values[from]
			}
		}
		own := len(at.tensors())
		g.Layer, g.Kind, g.Own, weights = at.name, at.kind, weights[:own], weights[own:]
		values[i] = at.layer.onnx(g, in)
	}
	return values[len(values)-1]
}

// ReadsIDs reports whether only layers that look up ids read the input.
func (n *Network) ReadsIDs() bool {
	return !slices.ContainsFunc(n.nodes, func(at node) bool {
		return at.table == nil && slices.ContainsFunc(at.from, func(from int) bool { return from < 0 })
	})
}
