package classic

import (
	"errors"
	"math"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/model/internal/families"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/forest"
)

// forestBuilder converts an ensemble to a forest, in which every split tests whether a column
// exceeds a threshold. It appends children before their parents and reverses the node order at the
// end.
type forestBuilder struct {
	*ensemble
	width     int // number of values per leaf
	slots     []forestNode
	converted []forestNode   // cache of converted nodes, indexed by ensemble node
	leaves    map[string]int // maps leaf values to a leaf index, to deduplicate equal leaves
	values    []float32
}

// forestNode is a node of the forest.
type forestNode struct {
	// left is the index of the left child, or 0 for a leaf. The right child is stored just before
	// the left child.
	left      int32
	input     int32
	threshold float32
	score     int16 // index of the first output that this subtree's leaves add to
	built     bool
}

// errMultiTarget reports that one tree contributes to several scores. The build is then retried
// with one value per score in every leaf.
var errMultiTarget = errors.New("a tree contributes to several scores")

var errTooLarge = errors.New("the trees are too large or too deep; convert a smaller model")

func (e *ensemble) build(bias []float32, link string) (Model, error) {
	f, err := e.buildTrees(1)
	if errors.Is(err, errMultiTarget) {
		f, err = e.buildTrees(len(bias))
	}
	if err != nil {
		return Model{}, err
	}
	f.Sums, f.Outputs, f.Link = len(bias), len(bias), link
	f.Base, f.Mix, f.Shift = bias, identity(len(bias)), make([]float32, len(bias))
	// The MeanLogit link function averages all scores into one value, so the forest needs only one
	// output.
	if link == forest.MeanLogit {
		f.Outputs, f.Mix, f.Shift = 1, f.Mix[:len(bias)], f.Shift[:1]
	}
	if err := f.Check(); err != nil {
		return Model{}, err
	}
	m := Model{Spec: families.ForestSpec(f.Shape), Params: f.Params()}
	if !flat.Finite(m.Params) {
		return m, errTrees
	}
	_, err = f.Depths()
	return m, err
}

// buildTrees converts the ensemble to a forest with the given number of values per leaf.
func (e *ensemble) buildTrees(width int) (*forest.Forest, error) {
	p := &forestBuilder{ensemble: e, width: width, converted: make([]forestNode, len(e.nodes)),
		leaves: map[string]int{}}
	f, roots := &forest.Forest{}, make([]int, len(e.roots))
	for t, root := range slices.Backward(e.roots) {
		s, err := p.convert(root, 0)
		if err != nil {
			return nil, err
		}
		roots[t], p.slots = len(p.slots), append(p.slots, s)
	}
	for _, at := range roots {
		f.Roots = append(f.Roots, float32(len(p.slots)-1-at))
		f.Targets = append(f.Targets, float32(p.slots[at].score))
	}
	for at, s := range slices.Backward(p.slots) {
		var distance int
		if s.left > 0 {
			distance = at - int(s.left)
		}
		f.Children, f.SplitInputs = append(f.Children, float32(distance)), append(f.SplitInputs,
			float32(s.input))
		f.Thresholds = append(f.Thresholds, s.threshold)
	}
	f.Values, f.Shape = p.values, forest.Shape{Inputs: e.inputs, Trees: len(roots),
		Nodes: len(p.slots), Leaves: len(p.leaves), Width: width}
	return f, nil
}

// convert returns the forest node for an ensemble node. The depth limit also stops the recursion if
// the nodes form a cycle.
func (p *forestBuilder) convert(node, depth int) (s forestNode, err error) {
	switch {
	case node < 0:
		return s, errTrees
	case depth > forest.MaxDepth || len(p.slots) > forest.MaxNodes || len(p.values) > forest.MaxNodes:
		return s, errTooLarge
	case p.converted[node].built:
		return p.converted[node], nil
	}
	if n := &p.nodes[node]; n.mode == modeLeaf {
		s, err = p.leaf(n.weights)
	} else {
		s, err = p.branch(n, depth)
	}
	s.built = true
	p.converted[node] = s
	return s, err
}

func (p *forestBuilder) leaf(votes []leafWeight) (s forestNode, err error) {
	values := make([]float32, p.width)
	if p.width == 1 && len(votes) > 0 {
		s.score = int16(votes[0].target)
	}
	for _, v := range votes {
		if p.width == 1 && v.target != int(s.score) {
			return s, errMultiTarget
		}
		values[v.target-int(s.score)] += float32(float64(v.weight) * p.treeWeight())
	}
	row, ok := p.leaves[string(raw.Bytes(values))]
	if !ok {
		row, p.values = len(p.leaves), append(p.values, values...)
		p.leaves[string(raw.Bytes(values))] = row
	}
	s.input = int32(row)
	return s, nil
}

// branch converts a split to a chain of threshold splits, one for each column value at which the
// result of the test changes.
func (p *forestBuilder) branch(n *treeNode, depth int) (forestNode, error) {
	no, err := p.convert(n.falseBranch, depth+1)
	if err != nil {
		return no, err
	}
	yes, err := p.convert(n.trueBranch, depth+1)
	switch {
	case err != nil:
		return yes, err
	case yes.score != no.score:
		return yes, errMultiTarget
	}
	f := p.features[n.feature]
	side := func(passes bool) forestNode {
		if passes {
			return yes
		}
		return no
	}
	passes, unknown := n.passes(f.eval(math.MaxFloat32)), n.passes(f.eval(missing))
	rest, split := side(passes), false
	// One split of the source model may become a chain of threshold splits. The `before` function
	// adds a split with the given threshold to the front of the chain.
	before := func(cut float32) {
		passes, split = !passes, true
		p.slots = append(p.slots, rest, side(passes))
		rest = forestNode{left: int32(len(p.slots) - 1), input: int32(2 * f.column), threshold: cut,
			score: no.score}
		if unknown != passes {
			rest.input++
		}
	}
	for _, cut := range slices.Backward(breakpoints(n, f)) {
		if n.passes(f.eval(cut)) != passes {
			before(cut)
		}
	}
	// The original split may send missing values one way and all other values the other way. No
	// threshold has been added in that case, so add the largest float32 as one.
	if !split && unknown != passes {
		passes, rest = unknown, side(unknown)
		before(math.MaxFloat32)
	}
	return rest, nil
}

// breakpoints returns, in ascending order, the column values at which split n may switch from one
// branch to the other. The switch occurs just above each value.
func breakpoints(n *treeNode, f feature) (cuts []float32) {
	if f.table != nil {
		for place := range f.table {
			cuts = append(cuts, float32(place))
		}
		return cuts
	}
	for _, v := range n.values {
		below, upTo := f.breakpoints(v)
		cuts = append(cuts, below, upTo)
	}
	slices.Sort(cuts)
	return cuts
}
