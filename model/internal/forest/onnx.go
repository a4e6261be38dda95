package forest

import "choir.example/model/internal/onnx"

// ONNX extends the graph g with operators that evaluate the forest, which must be valid. `tensors`
// holds the graph's names for the forest's tensors, in the order of Shape.Tensors. The graph
// traverses all trees in parallel, one level at a time. The TreeEnsembleRegressor operator is not
// used, because it does not allow a tree node to have two parents.
func (s Shape) ONNX(g *onnx.Graph, tensors []string, depth int, input string) onnx.Value {
	ids := func(name string) string { return g.CastIDs(onnx.Value{Name: name}) }
	roots, targets, children, reads := ids(tensors[0]), ids(tensors[1]), ids(tensors[2]),
		ids(tensors[3])
	thresholds, values, base, mix, shift := tensors[4], tensors[5], tensors[6], tensors[7], tensors[8]
	splits := g.Binary("Min", children, g.Ints(1)) // 1 for a split, 0 for a leaf
	inputs := g.Binary("Mul", g.Binary("Div", reads, g.Ints(2)), splits)
	missing := g.Binary("Equal", g.Binary("Mod", reads, g.Ints(2)), g.Ints(1))
	// Start every tree at its root. The tensor `node` has the shape [batch, trees], and holds each
	// example's current position in each tree.
	zeros := g.Binary("Mul", ids(g.Unary("IsNaN", g.Gather(input, g.Ints(0), 1))), g.Ints(0))
	node := g.Binary("Add", zeros, roots)
	for range depth {
		x := g.Op("GatherElements", []string{input, g.Gather(inputs, node, 0)},
			onnx.IntAttribute("axis", 1))
		right := g.Binary("Or", g.Binary("Greater", x, g.Gather(thresholds, node, 0)),
			g.Binary("And", g.Unary("IsNaN", x), g.Gather(missing, node, 0)))
		node = g.Binary("Add", g.Binary("Add", node, g.Gather(children, node, 0)),
			g.Binary("Mul", ids(right), g.Gather(splits, node, 0)))
	}
	// The leaf values have the shape [batch, trees, values per leaf].
	leaves := g.Gather(values, g.Gather(reads, node, 0), 0)
	sums := g.Binary("Add", s.onnxSums(g, leaves, targets), base)
	out := g.Binary("Add", g.Binary("MatMul", links[s.Link].onnx(g, sums), mix), shift)
	return onnx.Value{Name: out, Shape: []int{s.Outputs}}
}

// onnxSums adds the ONNX operators that sum the trees' leaf values into the forest's raw scores.
func (s Shape) onnxSums(g *onnx.Graph, leaves, targets string) string {
	if s.Width == s.Sums {
		return g.Op("ReduceSum", []string{leaves, g.Ints(1)}, onnx.IntAttribute("keepdims", 0))
	}
	upTo := make([]int, s.Sums)
	for i := range upTo {
		upTo[i] = i
	}
	places := g.Reshape(g.Binary("Add", g.Reshape(targets, 1), g.Ints(upTo[:s.Width]...)), 1)
	return g.Binary("MatMul", g.Reshape(leaves, s.Trees*s.Width),
		g.CastFloat(g.Binary("Equal", places, g.Ints(upTo...))))
}
