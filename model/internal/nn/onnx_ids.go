package nn

import "choir.example/model/internal/onnx"

func (e *embedding) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	ids, last := g.IDs(in[0]), len(in[0].Shape)
	before := in[0].Shape[: last-1 : last-1] // appending copies
	if len(e.tables) == 1 {
		picked := g.Gather(ids, g.Ints(e.columns...), last)
		return onnx.Value{Name: g.LookUp(g.Table(g.Own[0]), picked, append(before, len(e.columns))...),
			Shape: e.shape}
	}
	var parts []string
	for j, c := range e.columns {
		picked := g.Reshape(g.Gather(ids, g.Ints(c), last), before...)
		parts = append(parts, g.LookUp(g.Table(g.Own[j]), picked, before...))
	}
	return onnx.Value{Name: g.Op("Concat", parts, onnx.IntAttribute("axis", last)), Shape: e.shape}
}

// onnx sums the rows of a bag by a product with a vector of votes that is 0 for padding.
func (b *embeddingBag) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	ids := g.IDs(in[0])
	if b.bag < b.width {
		ids = g.Gather(ids, g.Ints(places([][]int{{b.first, b.first + b.bag}})...), len(in[0].Shape))
	}
	ids = g.Reshape(ids, b.bag)
	rows := g.LookUp(g.Table(g.Own[0]), ids, b.bag)
	counts := g.Op("Cast",
		[]string{g.Binary("Greater", ids, g.Constant(g.Inner("zero"), onnx.Int64, nil, make([]byte, 8)))},
		onnx.IntAttribute("to", int(onnx.Float)))
	counts = g.Binary("Mul", g.Reshape(counts, 1, b.bag), g.Floats("votes", []int{b.bag}, b.votes))
	sum := g.Binary("MatMul", counts, rows)
	if b.pool != "sum" {
		n := g.Op("ReduceSum", []string{counts, g.Ints(2)}, onnx.IntAttribute("keepdims", 1))
		if n = g.Binary("Max", n, g.Scalar(b.least)); b.pool == "sqrt" {
			n = g.Unary("Sqrt", n)
		}
		sum = g.Binary("Div", sum, n)
	}
	if b.gain != 1 {
		sum = g.Binary("Mul", sum, g.Scalar(b.gain))
	}
	return onnx.Value{Name: g.Reshape(sum, b.shape...), Shape: b.shape}
}

func (f factorisation) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	p, ofUser := g.Split(g.Reshape(in[0].Name, 1, f.dim), f.dim-1, 1)
	q, ofItem := g.Split(g.Reshape(in[1].Name, f.items, f.dim), f.dim-1, 1)
	score := g.Binary("MatMul", q, g.Transpose(p, 0, 2, 1))
	score = g.Binary("Add", g.Binary("Add", score, ofItem), ofUser)
	score = g.Binary("Add", score, g.Put(g.Own[0]))
	return onnx.Value{Name: g.Reshape(score, f.items), Shape: f.output()}
}
