package trees

// Node is a split or a leaf of a finished tree. It is used to export trees to other formats.
type Node struct {
	Values      []float32 // a leaf's outputs; a leaf uses no other field
	Left, Right *Node
	Input       int
	// Threshold applies to an input whose bins are ordered. A row goes right if its bin is above
	// Threshold. A row with a missing value goes right if MissingRight is true.
	Threshold    int
	MissingRight bool
	Set          []byte // for an unordered input: Set[bin] is 1 if rows in that bin go right
}

// Roots returns the root of each finished tree. Splits that send all rows left are omitted. The
// leaf values share memory with params.
func (e *Ensemble) Roots(params []float32) (roots []*Node) {
	m := e.model(params)
	for tree := range m.numFinished() {
		roots = append(roots, m.subtree(tree, 1))
	}
	return roots
}

func (m *paramView) subtree(tree, node int) *Node {
	codes := m.splitsOf(tree)
	if node > len(codes) {
		return &Node{Values: m.leavesOf(tree)[(node-len(codes)-1)*m.outputs:][:m.outputs]}
	}
	s, left := m.decode(codes[node-1]), m.subtree(tree, 2*node)
	if s.isLeaf() {
		return left
	}
	n := &Node{Left: left, Right: m.subtree(tree, 2*node+1), Input: s.input,
		Threshold: s.threshold, MissingRight: s.missingRight}
	if s.set != nil {
		_, n.Set = m.table(codes[node-1])
	}
	return n
}
