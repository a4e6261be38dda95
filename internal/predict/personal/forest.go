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

// blockRows is the maximum number of rows that pass through a tree together.
const blockRows = 128

// start sets the raw outputs (margins) of some rows to those before the first tree.
func (f *forest) start(margins []float32) {
	clear(margins)
	for from := 0; len(f.Start) > 0 && from < len(margins); from += len(f.Start) {
		copy(margins[from:], f.Start)
	}
}

// predict writes the raw outputs of the first `trees` trees for a block of rows.
func (f *forest) predict(margins []float32, bins []uint8, rows, trees int) {
	f.start(margins)
	for i := range f.Trees[:trees] {
		f.Trees[i].add(margins, bins, rows)
	}
}

// add adds the tree's predictions to the raw outputs of 1 to blockRows rows. Both slices are in
// row-major order. All rows descend one level at a time without a branch, so that the processor
// works on several at once.
func (t *tree) add(margins []float32, bins []uint8, rows int) {
	var block [blockRows]int32
	places := block[:rows]
	nodes := t.Nodes
	columns := len(bins) / rows
	for splits := nodes[0].Right; splits != 0; {
		splits = 0
		for r, at := range places {
			n := &nodes[at]
			child := n.Next + int32(n.Right>>(bins[r*columns+int(n.Column)]%binCount)&1)
			isSplit := int32((n.Right | -n.Right) >> 63)
			at += (child - at) & -isSplit
			places[r] = at
			splits |= nodes[at].Right
		}
	}
	k := len(margins) / rows
	for r, at := range places {
		for i, v := range t.Values[nodes[at].Next:][:k] {
			margins[r*k+i] += v
		}
	}
}
