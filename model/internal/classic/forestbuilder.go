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

// forestBuilder turns an ensemble into a forest, whose only test is whether a column is above a
// threshold. It writes children before their parents, and reverses the nodes in the end.
type forestBuilder struct {
	*ensemble
	width     int // values in a leaf
	slots     []forestNode
	converted []forestNode   // by node of the ensemble
	leaves    map[string]int // by their values, so that equal leaves are stored once
	values    []float32
}

// forestNode is a node of the forest.
type forestNode struct {
	left      int32 // place of the left child; the right one comes before it. 0 for a leaf
	input     int32
	threshold float32
	score     int16 // the first that the leaves below add to
	built     bool
}

// errMultiTarget says that a tree votes for several scores, so that a leaf needs a value for each.
var errMultiTarget = errors.New("a tree votes for several scores")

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
	if link == forest.MeanLogit { // all sums become the same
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

// buildTrees returns the trees of a forest with so many values in a leaf.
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

// convert returns the slot for a node. A cycle ends at the greatest depth.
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

// branch returns a chain of splits, one for each place where the node's test changes its answer.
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
	before := func(cut float32) { // puts a split in front of the rest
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
	if !split && unknown != passes { // only a missing value goes the other way
		passes, rest = unknown, side(unknown)
		before(math.MaxFloat32)
	}
	return rest, nil
}

// breakpoints returns the values of a column after which a test may change its answer, in order.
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
