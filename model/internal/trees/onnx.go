package trees

import "choir.example/model/internal/onnx"

// ONNX adds operators that evaluate the finished trees to the graph g. The tensor of leaf values
// gets the given name.
//
// The graph traverses all trees in parallel, one level at a time. For each split, it reads the bin
// of the split's input and looks up the direction in a table. The ONNX operator
// TreeEnsembleRegressor is not used, because it cannot split on sets of categories.
func (e *Ensemble) ONNX(g *onnx.Graph, params []float32, name string, input onnx.Value) onnx.Value {
	m := e.model(params)
	count, nodes := max(m.numFinished(), 1), 1<<e.Depth
	// For each tree node, `inputs` holds the input that the node tests, and `starts` holds the
	// offset of its lookup table. `roots` holds the index in these slices at which each tree
	// begins. Tree nodes are numbered from 1, so the first element of each tree is unused.
	var roots, inputs, starts []int
	var tables []byte
	known := map[string]int{}
	for tree := range count {
		roots, inputs, starts = append(roots, tree*nodes), append(inputs, 0), append(starts, 0)
		for _, code := range m.splitsOf(tree) {
			input, table := m.table(code)
			if _, ok := known[string(table)]; !ok {
				known[string(table)], tables = len(tables), append(tables, table...)
			}
			inputs, starts = append(inputs, input), append(starts, known[string(table)])
		}
	}
	root, inputOf, startOf := g.Ints(roots...), g.Ints(inputs...), g.Ints(starts...)
	table := g.Constant(g.TempName("right"), onnx.Int8, []int{len(tables)}, tables)
	bins := g.CastIDs(input)
	// `node` is a tensor of shape [batch, trees] that holds the tree node that each row has reached
	// in each tree. All rows start at the root, which is node 1.
	node := g.Binary("Add", g.Binary("Mul", g.Gather(bins, g.Ints(make([]int, count)...), 1),
		g.Ints(0)), g.Ints(1))
	for range e.Depth {
		at := g.Binary("Add", node, root)
		bin := g.Op("GatherElements", []string{bins, g.Gather(inputOf, at, 0)},
			onnx.IntAttribute("axis", 1))
		right := g.Gather(table, g.Binary("Add", g.Gather(startOf, at, 0), bin), 0)
		node = g.Binary("Add", g.Binary("Add", node, node), g.CastIDs(onnx.Value{Name: right}))
	}
	leaves := g.AddWeight(onnx.Weight{Name: name, Shape: []int{count * nodes, e.outputs},
		Floats: m.leaves[:count*nodes*e.outputs]})
	each := g.Gather(leaves, g.Binary("Sub", g.Binary("Add", node, root), g.Ints(nodes)), 0)
	sum := g.Op("ReduceSum", []string{each, g.Ints(1)}, onnx.IntAttribute("keepdims", 0))
	return onnx.Value{Name: e.fromRelativeONNX(g, input.Name, sum), Shape: []int{e.outputs}}
}

// table decodes a split. It returns the index of the input that the split tests, and a lookup table
// indexed by bin. An entry is 1 if rows in that bin go to the right child, and 0 otherwise.
func (m *paramView) table(code float32) (input int, right []byte) {
	s := m.decode(code)
	right = make([]byte, 1+m.Inputs[s.input].Bins)
	for bin := range right {
		if s.goesRight(bin) {
			right[bin] = 1
		}
	}
	return s.input, right
}
