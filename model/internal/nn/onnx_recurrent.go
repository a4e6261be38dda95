package nn

import (
	"strings"

	"choir.example/model/internal/onnx"
)

// onnx adds one operator for each layer, which reads the whole sequence. With int8 weights the
// input of each step is rounded like in recurrentInt8. The output of the last step is not rounded,
// because it stays inside the operator.
func (r *recurrent) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	var x string
	if len(in[0].Shape) == 1 {
		x = g.Binary("Unsqueeze", in[0].Name, g.Ints(0))
	} else {
		x = g.Transpose(in[0].Name, 1, 0, 2) // steps before examples
	}
	kind := strings.ToUpper(g.Kind)
	for l := range r.depth {
		own := g.Own[3*l:][:3]
		weights, bias := own[0], r.onnxBias(own[2])
		attributes := []onnx.Attribute{onnx.IntAttribute("hidden_size", r.units)}
		if kind == "GRU" {
			// input weights are n, z, r here and z, r, n in ONNX; recurrent ones z, r, q in both
			weights = weights.Blocks(1, 2, 0)
			attributes = append(attributes, onnx.IntAttribute("linear_before_reset", 1))
		}
		all, last := g.Inner("y"), g.Inner("y_h")
		g.Operators = append(g.Operators, onnx.Operator(kind, "",
			[]string{g.Rounded(x, r.part(l).inputs), g.Put(weights.Stacked()), g.Put(own[1].Stacked()),
				g.Put(bias)}, []string{all, last}, attributes))
		if l == r.depth-1 && !r.sequence {
			return onnx.Value{Name: g.Binary("Squeeze", last, g.Ints(0)), Shape: r.shape}
		}
		x = g.Binary("Squeeze", all, g.Ints(1))
	}
	return onnx.Value{Name: g.Transpose(x, 1, 0, 2), Shape: r.shape}
}

// onnxBias returns the bias in ONNX's form: that of the input, then that of the last step's output,
// which is zero except for the half q of a GRU's candidate.
func (r *recurrent) onnxBias(w onnx.Weight) onnx.Weight {
	b := make([]float32, 2*max(r.fed, r.sums-r.from)*r.units)
	copy(b, w.Floats[:r.fed*r.units])
	if r.fed < r.sums {
		copy(b, onnx.Reordered(w.Floats[:r.fed*r.units], []int{1, 2, 0}))
		copy(b[len(b)-r.units:], w.Floats[r.fed*r.units:])
	}
	w.Floats, w.Shape = b, []int{1, len(b)}
	return w
}
