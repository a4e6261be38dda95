// Package trees implements federated gradient-boosted decision trees (Friedman 2001). The trees are
// trained from histograms that are summed over all nodes, with Newton steps as in XGBoost (Chen and
// Guestrin 2016, §2.2). Inputs are bin numbers, where 0 means a missing value. Package families
// uses it for the trees model family.
//
//	e := trees.New(shape)
//	e.Init(params, seed)
//	rows, err := e.Prepare(x, y)              // on each node
//	vector, err := e.Contribute(params, rows) // on each node, in every step
//	e.Advance(params, sum)                    // with the sum of the vectors
//	e.NewPredictor(params).Predict(x, out)
//
// A tree needs one aggregation for each of its levels and one for its leaves, so growth is
// pipelined. In each step, a new tree starts, every growing tree gains a level, and the oldest
// growing tree gets its leaves. The first trees have had fewer steps and are shallower; the very
// first one predicts the base rate.
//
// Each row's gradients are rounded independently, and all further sums are integer additions. The
// model therefore depends only on the set of rows, and not on their order, their distribution among
// nodes, or the processor.
package trees

import (
	"math/bits"
	"sync"
)

// Limits on a Shape, which follow from the way a split is encoded.
const (
	MaxDepth      = 8
	MaxInputs     = 1 << 12
	MaxBins       = 255  // maximum number of bins of an ordered input
	MaxCategories = 1024 // maximum number of bins of a categorical input
)

// Input describes one input of the trees. Its values are 1 to Bins, or 0 if missing. An input with
// no bins is ignored.
type Input struct {
	Bins    int
	Ordered bool // whether splits use a threshold rather than an arbitrary set of bins
}

// Shape holds the inputs and hyperparameters that the nodes and coordinators agree on before
// training starts.
type Shape struct {
	Inputs    []Input
	Objective Objective
	// Trees is the maximum number of trees. Once it is reached, each further step refits the leaves
	// of one existing tree.
	Trees int
	Depth int
	// Bins is the number of candidate thresholds per ordered input in one step. Each step samples
	// different thresholds.
	Bins int
	// Tails is the number of bins at each end of 1 to MaxBins that get their own histogram cells in
	// every step, in addition to the Bins sampled thresholds.
	Tails int
	Rate  float64 // learning rate: the fraction of a Newton step that a tree applies
	// LeafRows is the minimum number of rows on each side of a split.
	LeafRows int
	// Level, unless it is 0, is the first of two inputs that the outputs are relative to; see level.go.
	Level int
}

// Ensemble trains and evaluates tree models of one Shape. The model's parameters are passed to its
// methods rather than stored in it. It is safe for concurrent use.
type Ensemble struct {
	Shape
	coarse         bool // whether histograms use low precision; see Coarse
	units          histogramUnits
	outputs        int
	splitGradients int       // number of gradients per row that are used to choose splits
	binnedInputs   []int     // the inputs that have bins
	maxCells       []int     // for each level, the maximum histogram cells per tree node
	allCells       int       // maximum number of histogram cells that a node sends in one step
	ends           [4]int    // end offset of each section of the parameters; see Sizes
	workspaces     sync.Pool // reusable *workspace buffers for training
	batches        sync.Pool // reusable *bitBatch buffers for prediction
}

// New returns an Ensemble for s. The shape must be within the limits and have at least one input
// with bins.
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

// Apart from the leaf values, all model parameters are integers below 2^24, so a float32 holds them
// exactly. This package calls such an integer a word.
const (
	wordBits = 24
	// maxSetWords limits the storage for category sets to 2 MB, which is enough for 12,000 splits
	// on an input with MaxCategories bins.
	maxSetWords = 1 << 19
)

// These constants are indices into the training state, which is the first section of the model's
// parameters. The elements from reachIndex onwards correspond to the model's inputs. Each of them
// records roughly the highest bin that its input uses; see paramView.stride.
const (
	stepsIndex = iota
	seedIndex
	setWordsIndex
	reachIndex
)

// Sizes returns the lengths of the sections of the parameters, in order: the training state, the
// splits of all trees, the leaves of all trees, and the category sets that splits refer to. All
// sections but the first are filled progressively from their start.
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

// setWords returns the number of parameters needed to store the bit set of a categorical split. The
// set has one bit per bin and one for the missing value, and each parameter holds 24 bits.
func setWords(bins int) int { return bins/wordBits + 1 }

// paramView divides a model's parameters into their sections. The parameters may come from an
// untrusted file, so no value may cause a panic.
type paramView struct {
	*Ensemble
	state, splits, leaves, sets []float32
}

func (e *Ensemble) model(params []float32) *paramView {
	return &paramView{e, params[:e.ends[0]], params[e.ends[0]:e.ends[1]], params[e.ends[1]:e.ends[2]],
		params[e.ends[2]:e.ends[3]]}
}

// Init initialises params as a model without trees. seed determines the random choices of every
// training step.
func (e *Ensemble) Init(params []float32, seed uint64) {
	clear(params)
	params[seedIndex] = float32(hash64(seed) >> (64 - wordBits))
}

// hash64 returns a non-cryptographic hash of x.
func hash64(x uint64) uint64 {
	high, low := bits.Mul64(x+1, 0x9e3779b97f4a7c15)
	return high ^ low
}

// wordAt converts a parameter to an integer. It returns 0 if v is negative, NaN, or 2^24 or more.
func wordAt(v float32) int {
	if v >= 0 && v < 1<<wordBits {
		return int(v)
	}
	return 0
}

// steps returns the number of training steps that the model has completed.
func (m *paramView) steps() int { return wordAt(m.state[stepsIndex]) }

// numFinished returns the number of trees whose leaves have been fitted.
func (m *paramView) numFinished() int { return min(m.steps(), m.Trees) }

// finishingTree returns the index of the tree whose leaf values are computed in the next training
// step.
func (m *paramView) finishingTree() int {
	if step := m.steps(); step >= m.Trees {
		// All trees are complete, so each further step refits the leaves of one tree. Refit the
		// last tree first and work backwards, because the earliest trees have few splits.
		return m.Trees - 1 - step%m.Trees
	}
	return m.steps()
}

// growingTree returns the index of the tree whose splits at the given level are chosen in the next
// training step. ok is false if that tree would exceed the maximum number of trees.
func (m *paramView) growingTree(level int) (tree int, ok bool) {
	tree = m.steps() + m.Depth - level
	return tree, tree < m.Trees
}

// splitsOf returns a tree's splits, each encoded as one number. Tree nodes are numbered from 1, and
// node n has the children 2n and 2n+1. The split of node n is at index n-1.
func (m *paramView) splitsOf(tree int) []float32 {
	n := 1<<m.Depth - 1
	return m.splits[tree*n:][:n]
}

// leavesOf returns the values of a tree's leaves, ordered by leaf and then by output.
func (m *paramView) leavesOf(tree int) []float32 {
	n := m.outputs << m.Depth
	return m.leaves[tree*n:][:n]
}
