package personal

// forest is a sum of trees. Each leaf has one value for every raw model output (margin), so all
// classes share the same trees. The number of trees to traverse therefore does not depend on the
// number of classes.
type forest struct {
	// Start holds the initial raw outputs, to which the trees' predictions are added. If it is nil,
	// the released model's outputs are the starting point.
	Start []float32
	Trees []tree
}

// tree is a decision tree whose root is Nodes[0].
type tree struct {
	Nodes  []node
	Values []float32 // leaf values
}

// node is a split or a leaf.
type node struct {
	Right  uint64 `json:"r,omitempty"` // bit set of the bins that go to the right child; 0 in a leaf
	Column int32  `json:"c,omitempty"`
	// In a split, Next is the index of the left child, and the right child follows it. In a leaf,
	// Next is the index of the leaf's first value in tree.Values.
	Next int32 `json:"n,omitempty"`
}

// add adds the forest's predictions for one row to that row's raw outputs (margins). `trees` is the
// number of trees to use, counting from the first.
func (f *forest) add(margins []float32, bins []uint8, trees int) {
	for i := range f.Trees[:trees] {
		f.Trees[i].add(margins, bins)
	}
}

func (t *tree) add(margins []float32, bins []uint8) {
	n := &t.Nodes[0]
	for n.Right != 0 {
		n = &t.Nodes[n.Next+int32(n.Right>>(bins[n.Column]%binCount)&1)]
	}
	for i, v := range t.Values[n.Next:][:len(margins)] {
		margins[i] += v
	}
}
