package trees

import "choir.example/model/internal/onnx"

// With Shape.Level, the model's output is level + (1 + scale)·trees, where level and scale are two
// inputs. One ensemble then suits series of any size, and follows a trend beyond its training rows.

// toRelative converts the targets y of the examples x to the targets of the trees.
func (e *Ensemble) toRelative(x, y []float32) {
	const minFactor = 1. / 64 // valid inputs give a larger factor
	for i := 0; e.Level > 0 && i < len(y); i++ {
		in := x[i*len(e.Inputs)+e.Level:]
		y[i] = (y[i] - in[0]) / max(1+in[1], minFactor)
	}
}

// fromRelative converts the sums of the trees to the model's outputs.
func (e *Ensemble) fromRelative(x, out []float32) {
	for i := 0; e.Level > 0 && i < len(out); i++ {
		in := x[i/e.outputs*len(e.Inputs)+e.Level:]
		out[i] = in[0] + float32((1+in[1])*out[i]) // the conversion prevents a fused multiply-add
	}
}

// fromRelativeONNX adds the operators of fromRelative to a graph.
func (e *Ensemble) fromRelativeONNX(g *onnx.Graph, x, sum string) string {
	if e.Level == 0 {
		return sum
	}
	factor := g.Binary("Add", g.Gather(x, g.Ints(e.Level+1), 1), g.Scalar(1))
	return g.Binary("Add", g.Gather(x, g.Ints(e.Level), 1), g.Binary("Mul", factor, sum))
}
