package nn

import "choir.example/model/internal/onnx"

// onnx adds a product and a sum. MatMul accepts any number of axes before the last. An int8 product
// must read its rows directly from DequantizeLinear; otherwise onnxruntime would round them a
// second time.
func (d *dense) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	x := g.Last(in[0])
	if g.Quantised {
		x = g.Rows(x, d.inputs)
	}
	y := g.Binary("Add", g.Binary("MatMul", x, g.Put(g.Own[0].Moved(1, 0))), g.Put(g.Own[1]))
	y = g.Activate(y, d.act)
	if g.Quantised && len(d.shape) > 1 {
		y = g.Reshape(y, d.shape...)
	}
	return onnx.Value{Name: y, Shape: d.shape}
}

func (v view) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	return onnx.Value{Name: g.Reshape(g.Last(in[0]), v.shape...), Shape: v.shape}
}
