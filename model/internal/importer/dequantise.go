package importer

import (
	"maps"

	"choir.example/model/internal/onnxfile"
)

// dequantisedGraph returns the float32 equivalent of an int8 graph exported by choir. It
// dequantises the weights and bypasses the operators that quantise each layer's inputs. It is
// needed for image models exported by version 2 of choir, which lack the metadata from which other
// exports are restored.
func dequantisedGraph(g *onnxfile.Graph) *onnxfile.Graph {
	plain, makers := *g, map[string]onnxfile.Node{}
	plain.Nodes, plain.Constants = nil, maps.Clone(g.Constants)
	// source walks backwards through the graph from the named tensor, always following the first
	// input of an operator. If it passes exactly the operators in ops, it returns the name of the
	// tensor that it reaches. Otherwise it returns "".
	source := func(name string, ops ...string) string {
		for _, op := range ops {
			if n := makers[name]; n.Op != op || len(n.Inputs) == 0 {
				return ""
			}
			name = makers[name].Inputs[0]
		}
		return name
	}
	for _, n := range g.Nodes {
		out := n.Outputs[0]
		makers[out] = n
		rows := source(out, "DequantizeLinear", "QuantizeLinear")
		whole := source(out, "Reshape", "DequantizeLinear", "QuantizeLinear", "Reshape")
		weights := source(out, "DequantizeLinear")
		switch t := g.Constants[weights]; {
		case whole != "" && len(n.Inputs) == 2 && source(n.Inputs[1], "Shape") == whole:
			n = onnxfile.Node{Op: "Identity", Inputs: []string{whole}, Outputs: n.Outputs}
		case rows != "":
			n = onnxfile.Node{Op: "Identity", Inputs: []string{rows}, Outputs: n.Outputs}
		case t != nil && len(n.Inputs) == 2 && plain.Constants[weights] != nil:
			if values := t.Dequantised(g.Constants[n.Inputs[1]], n.Int("axis", 1)); values != nil {
				plain.Constants[out] = &onnxfile.Tensor{Type: onnxfile.Float, Shape: t.Shape, Floats: values}
				delete(plain.Constants, weights) // dequantise each tensor only once, to bound memory use
				continue
			}
		}
		plain.Nodes = append(plain.Nodes, n)
	}
	return &plain
}
