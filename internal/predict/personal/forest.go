package personal

// forest is a sum of trees. A leaf has a value for each margin, so the classes of a label share
// their trees, and a prediction walks as many trees for any label.
type forest struct {
	Start []float32 // margins before the first tree; nil if they are a release's
	Trees []tree
}

// tree has its root first.
type tree struct {
	Nodes  []node
	Values []float32 // of the leaves
}

// node is a split or a leaf.
type node struct {
	Right  uint64 `json:"r,omitempty"` // the bins that go to the second child; 0 in a leaf
	Column int32  `json:"c,omitempty"`
	Next   int32  `json:"n,omitempty"` // the first child, or a leaf's first value
}

// add adds the first trees to the margins of a row.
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
