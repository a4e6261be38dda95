package trees

// Node is a split or a leaf of a finished tree, for exporters.
type Node struct {
	Values      []float32 // of a leaf, which has no other field
	Left, Right *Node
	Input       int
	// An ordered input goes right if its bin is above Threshold, or if it is missing and MissingRight.
	Threshold    int
	MissingRight bool
	Set          []byte // for any other input: 1 for each bin that goes right, from bin 0
}

// Roots returns the finished trees, without the nodes that send all rows left. Leaves view params.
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
