package personal

// forest is a sum of trees. Each leaf has one value per margin, so all classes share the same
// trees, and the number of trees to traverse does not depend on the number of classes.
type forest struct {
	Start []float32 // initial margins; nil if the release's margins are used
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
	Next   int32  `json:"n,omitempty"` // index of the left child, or of a leaf's first value
}

// add adds the forest's predictions to the margins of one row. The trees argument is the number of
// trees to use, counted from the first.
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
