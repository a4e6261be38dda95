// Package trees has gradient-boosted decision trees (Friedman 2001) that learn from sums of
// histograms, with Newton steps as in XGBoost (Chen and Guestrin 2016, §2.2). Inputs are numbers of
// bins, and 0 is a missing value.
//
//	e := trees.New(shape)
//	e.Init(params, seed)
//	vector, err := e.Contribute(params, x, y, cache) // on each node
//	e.Advance(params, sum)                           // with the sum of the vectors
//	e.Predict(params, x, out)
//
// A tree needs a sum for each of its levels, and one for its leaves. So growth is pipelined: in
// each step a tree begins, every growing tree gains a level, and the oldest gets its leaves. The
// first trees have had fewer steps and are shallower; the very first is the base rate.
//
// Each row is rounded by itself, and everything else adds integers. So the model depends on the set
// of rows, but not on who holds them, on their order, or on the processor.
package trees

import (
	"math/bits"
	"sync"
)

// Limits of a shape, which follow from the encoding of a split.
const (
	MaxDepth      = 8
	MaxInputs     = 1 << 12
	MaxBins       = 255  // of an ordered input
	MaxCategories = 1024 // bins of any other
)

// Input describes the values of an input: 1 to Bins, or 0 for a missing one. Trees do not read an
// input without bins.
type Input struct {
	Bins    int
	Ordered bool // split by a threshold, and not into any two sets
}

// Shape is everything that nodes and the server agree on before the first step.
type Shape struct {
	Inputs    []Input
	Objective Objective
	// Most trees. Later steps fit the leaves of these again, one tree after the other.
	Trees int
	Depth int
	// Thresholds of an ordered input that one step compares. Each step draws others.
	Bins int
	Rate float64 // share of a Newton step that a tree takes
	// Each side of a split has at least so many rows.
	LeafRows int
}

// Ensemble is a shape that is ready for use. It holds no model, and is safe for concurrent use.
type Ensemble struct {
	Shape
	coarse         bool // see Coarse
	units          histogramUnits
	outputs        int
	splitGradients int       // gradients of a row that splits are chosen by
	binnedInputs   []int     // the inputs that have bins
	maxCells       []int     // for each level, the most cells of a node's histograms
	allCells       int       // the most cells that the histograms of a step have in a vector
	ends           [4]int    // of the parts of the parameters
	workspaces     sync.Pool // of *workspace
	batches        sync.Pool // of *batch
}

// New prepares a shape that is within the limits and has an input with bins.
func New(s Shape) *Ensemble { return newEnsemble(s, false) }

func newEnsemble(s Shape, coarse bool) *Ensemble {
	e := &Ensemble{Shape: s, coarse: coarse, outputs: s.Objective.Outputs()}
	e.splitGradients = min(e.outputs, maxSplitGradients)
	for i, in := range s.Inputs {
		if in.Bins > 0 {
			e.binnedInputs = append(e.binnedInputs, i)
		}
	}
	state, splits, leaves, sets := e.Sizes()
	e.ends = [4]int{state, state + splits, state + splits + leaves, state + splits + leaves + sets}
	e.maxCells, e.units = e.maxCellsByLevel(), histogramUnitsOf(e)
	for level := range e.Depth {
		e.allCells += e.maxSentCells(level) * e.splitGradients << level
	}
	e.workspaces.New = func() any { return new(workspace) }
	e.batches.New = func() any { return new(bitBatch) }
	return e
}

// The parameters are whole numbers below 2^24, which a float32 holds exactly, and the leaves.
const (
	wordBits = 24
	// maxSetWords bounds the sets of categories: 2 MB, or 12,000 splits of the largest input.
	maxSetWords = 1 << 19
)

// Places in the state. Behind them is the reach of each input, see stride.
const (
	stepsIndex = iota
	seedIndex
	setWordsIndex
	reachIndex
)

// Sizes returns the lengths of the parts of the parameters, in their order: the state of training,
// the splits and the leaves of each tree, and the sets of categories that splits refer to. All but
// the first fill up from their start.
func (e *Ensemble) Sizes() (state, splits, leaves, sets int) {
	splits = e.Trees * (1<<e.Depth - 1)
	for _, in := range e.Inputs {
		if !in.Ordered {
			sets = max(sets, 1+setWords(in.Bins))
		}
	}
	return reachIndex + len(e.Inputs), splits, e.Trees * e.outputs << e.Depth,
		max(min(sets*splits, maxSetWords), 1)
}

// setWords is the number of words that have a bit for each bin, and for the missing value.
func setWords(bins int) int { return bins/wordBits + 1 }

// paramView is a view of parameters. They may come from any file, so no value may cause a panic.
type paramView struct {
	*Ensemble
	state, splits, leaves, sets []float32
}

func (e *Ensemble) model(params []float32) *paramView {
	return &paramView{e, params[:e.ends[0]], params[e.ends[0]:e.ends[1]], params[e.ends[1]:e.ends[2]],
		params[e.ends[2]:e.ends[3]]}
}

// Init writes a model without trees. The seed decides what each step draws.
func (e *Ensemble) Init(params []float32, seed uint64) {
	clear(params)
	params[seedIndex] = float32(hash64(seed) >> (64 - wordBits))
}

// hash64 is a hash of a number.
func hash64(x uint64) uint64 {
	high, low := bits.Mul64(x+1, 0x9e3779b97f4a7c15)
	return high ^ low
}

// wordAt reads a whole number. Anything else is 0.
func wordAt(v float32) int {
	if v >= 0 && v < 1<<wordBits {
		return int(v)
	}
	return 0
}

// steps is the number of sums that the model has learnt from.
func (m *paramView) steps() int { return wordAt(m.state[stepsIndex]) }

// numFinished is the number of trees that have leaves.
func (m *paramView) numFinished() int { return min(m.steps(), m.Trees) }

// finishingTree is the tree whose leaves the next step fits.
func (m *paramView) finishingTree() int {
	if step := m.steps(); step >= m.Trees {
		return m.Trees - 1 - step%m.Trees // the first trees hardly have splits
	}
	return m.steps()
}

// growingTree returns the tree that gains a level in the next step, if there is room for it.
func (m *paramView) growingTree(level int) (tree int, ok bool) {
	tree = m.steps() + m.Depth - level
	return tree, tree < m.Trees
}

// splitsOf returns the codes of a tree's splits. Nodes count from 1, and node n has the children 2n
// and 2n+1, so the code of node n is at n-1.
func (m *paramView) splitsOf(tree int) []float32 {
	n := 1<<m.Depth - 1
	return m.splits[tree*n:][:n]
}

// leavesOf returns the outputs of a tree's leaves, one leaf after the other.
func (m *paramView) leavesOf(tree int) []float32 {
	n := m.outputs << m.Depth
	return m.leaves[tree*n:][:n]
}
