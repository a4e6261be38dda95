package classic

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/model/internal/forest"
	"choir.example/model/internal/onnxfile"
)

// ensemble holds the trees of a TreeEnsemble, TreeEnsembleClassifier or TreeEnsembleRegressor
// operator.
type ensemble struct {
	inputs   int
	features []feature
	nodes    []treeNode
	roots    []int
	average  bool // whether a score is the mean of the leaf weights rather than their sum
}

// treeNode is a split on a feature, or a leaf.
type treeNode struct {
	mode                    mode
	feature                 int
	values                  []float32 // the threshold, or the members of a set
	missingGoesTrue         bool      // whether a missing value goes to trueBranch
	trueBranch, falseBranch int
	weights                 []leafWeight // set only for a leaf
}

type leafWeight struct {
	target int
	weight float32
}

// mode is the comparison that a split performs, numbered as in the TreeEnsemble operator.
type mode int

const (
	modeLEQ mode = iota
	modeLT
	modeGTE
	modeGT
	modeEQ
	modeNEQ
	modeMember
	modeLeaf
)

var modeNames = []string{"BRANCH_LEQ", "BRANCH_LT", "BRANCH_GTE", "BRANCH_GT", "BRANCH_EQ",
	"BRANCH_NEQ", "BRANCH_MEMBER", "LEAF"}

var errTrees = errors.New("the trees are malformed; convert the model again")

// passes reports whether the feature value x takes the true branch. For modeMember, n.values must
// be sorted.
func (n *treeNode) passes(x float32) bool {
	if x != x {
		return n.missingGoesTrue || n.mode == modeNEQ
	}
	if n.mode == modeMember {
		_, found := slices.BinarySearch(n.values, x)
		return found
	}
	v := n.values[0]
	return [...]bool{x <= v, x < v, x >= v, x > v, x == v, x != v}[n.mode]
}

func (r *graphReader) treeRegressor(n *onnxfile.Node, x value) (value, error) {
	count := n.Int("n_targets", 1)
	e, err := r.readLegacyEnsemble(n, x, "target", count)
	if err != nil {
		return x, err
	}
	return e.scores(int(count), floats(n, "base_values"), n.Text("aggregate_function", "SUM"),
		n.Text("post_transform", "NONE"))
}

// treeClassifier imports a TreeEnsembleClassifier. The ONNX standard does not specify the binary
// case, so it follows onnxruntime: if all leaf weights belong to class 0, their sum is the score of
// class 1. That score is a probability if there is no post_transform and no weight is negative.
func (r *graphReader) treeClassifier(n *onnxfile.Node, x value) (value, error) {
	count, ids, base := len(labelsOf(n)), n.Ints("class_ids"), floats(n, "base_values")
	e, err := r.readLegacyEnsemble(n, x, "class", int64(count))
	if err != nil {
		return x, err
	}
	transform, two := n.Text("post_transform", "NONE"), count == 2
	switch {
	case !two || slices.Contains(ids, 0) && slices.Contains(ids, 1) && base == nil:
		return e.scores(count, base, "SUM", transform)
	case slices.Contains(ids, 1) || len(base) > 1 || transform == "SOFTMAX":
		return x, errors.New("the leaf weights of this binary classifier are ambiguous, and ONNX " +
			"runtimes disagree on their meaning; train the model with a binary objective and convert it " +
			"with an up-to-date converter")
	}
	v, err := e.scores(1, base, "SUM", transform)
	switch {
	case v.expr == sigmoid:
		v.expr = pairSigmoid
	case slices.ContainsFunc(floats(n, "class_weights"), func(w float32) bool { return w < 0 }):
		v.expr = pairScores
	default:
		v.expr = pairProbabilities
	}
	return v, err
}

// floats returns the values of an attribute that is stored either as a list or as a tensor.
func floats(n *onnxfile.Node, name string) []float32 {
	if t := cmp.Or(n.Tensor(name), n.Tensor(name+"_as_tensor")); t != nil {
		return t.Floats
	}
	return n.Floats(name)
}

// splitsOf builds the tree nodes from the attributes that are common to all three ONNX tree
// operators. modes[i] is the comparison that tree node i performs, and values[i] is its threshold.
func (r *graphReader) splitsOf(n *onnxfile.Node, x value, modes []int64, values []float32) (
	*ensemble, error,
) {
	e := &ensemble{inputs: len(r.columns), features: x.features}
	features, tracks := n.Ints("nodes_featureids"), n.Ints("nodes_missing_value_tracks_true")
	if !allHaveLen(len(modes), features, n.Ints("nodes_truenodeids"), n.Ints("nodes_falsenodeids")) ||
		len(values) != len(modes) || len(tracks) > 0 && len(tracks) != len(modes) {
		return nil, errTrees
	}
	e.nodes = make([]treeNode, len(modes))
	for i, m := range modes {
		if m < 0 || m > int64(modeLeaf) || m < int64(modeMember) && values[i] != values[i] {
			return nil, errTrees
		}
		if mode(m) != modeLeaf && (features[i] < 0 || features[i] >= int64(len(x.features))) {
			return nil, fmt.Errorf("a tree uses feature %d, but there are only %d features; list all the "+
				"model's columns in the schema", features[i], len(x.features))
		}
		e.nodes[i] = treeNode{mode: mode(m), feature: int(features[i]), values: values[i : i+1],
			missingGoesTrue: len(tracks) > 0 && tracks[i] != 0}
	}
	r.noteRounding(n, e)
	return e, x.checkNumbers()
}

func allHaveLen(n int, lists ...[]int64) bool {
	return !slices.ContainsFunc(lists, func(list []int64) bool { return len(list) != n })
}

// readLegacyEnsemble reads a TreeEnsembleClassifier or TreeEnsembleRegressor. These operators
// identify a tree node by its tree id and node id, and the first node of each tree is its root. The
// names of the leaf weight attributes start with the given prefix, "class" or "target".
func (r *graphReader) readLegacyEnsemble(
	n *onnxfile.Node, x value, prefix string, count int64,
) (*ensemble, error) {
	var modes []int64
	for _, name := range n.Strings("nodes_modes") {
		modes = append(modes, int64(slices.Index(modeNames, name)))
	}
	e, err := r.splitsOf(n, x, modes, floats(n, "nodes_values"))
	trees, ids := n.Ints("nodes_treeids"), n.Ints("nodes_nodeids")
	if err != nil || !allHaveLen(len(modes), trees, ids) || slices.Contains(modes, int64(modeMember)) {
		return nil, cmp.Or(err, errTrees)
	}
	// `places` maps a (tree id, node id) pair to the tree node's index plus 1, so that 0 means
	// absent.
	places := make(map[[2]int64]int, len(ids))
	for i, tree := range trees {
		places[[2]int64{tree, ids[i]}] = i + 1
		if i == 0 || tree != trees[i-1] {
			e.roots = append(e.roots, i)
		}
	}
	place := func(tree, id int64) int { return places[[2]int64{tree, id}] - 1 }
	yes, no := n.Ints("nodes_truenodeids"), n.Ints("nodes_falsenodeids")
	for i, tree := range trees {
		e.nodes[i].trueBranch, e.nodes[i].falseBranch = place(tree, yes[i]), place(tree, no[i])
	}
	weights, scores := floats(n, prefix+"_weights"), n.Ints(prefix+"_ids")
	trees, ids = n.Ints(prefix+"_treeids"), n.Ints(prefix+"_nodeids")
	if len(places) < len(modes) || !allHaveLen(len(weights), scores, trees, ids) {
		return nil, errTrees
	}
	for i, w := range weights {
		at := place(trees[i], ids[i])
		if at < 0 || scores[i] < 0 || scores[i] >= count {
			return nil, errTrees
		}
		e.nodes[at].weights = append(e.nodes[at].weights, leafWeight{int(scores[i]), w})
	}
	return e, checkCount(count)
}

func checkCount(scores int64) error {
	if scores < 1 || scores > forest.MaxSums {
		return fmt.Errorf("the model has %d classes or targets; expected 1 to %d", scores, forest.MaxSums)
	}
	return nil
}

// treeEnsemble imports the TreeEnsemble operator of ai.onnx.ml version 5, which stores splits and
// leaves in separate lists.
func (r *graphReader) treeEnsemble(n *onnxfile.Node, x value) (value, error) {
	modes, count := cmp.Or(n.Tensor("nodes_modes"), &onnxfile.Tensor{}).Ints, n.Int("n_targets", 1)
	e, err := r.splitsOf(n, x, modes, floats(n, "nodes_splits"))
	if err := cmp.Or(err, checkCount(count)); err != nil {
		return x, err
	}
	weights, targets := floats(n, "leaf_weights"), n.Ints("leaf_targetids")
	yesLeaf, noLeaf := n.Ints("nodes_trueleafs"), n.Ints("nodes_falseleafs")
	if !allHaveLen(len(modes), yesLeaf, noLeaf) || len(targets) != len(weights) ||
		slices.ContainsFunc(targets, func(t int64) bool { return t < 0 || t >= count }) ||
		!e.readSets(floats(n, "membership_values")) {
		return x, errTrees
	}
	place := func(id, isLeaf int64) int {
		switch {
		case isLeaf == 0 && id >= 0 && id < int64(len(modes)):
			return int(id)
		case isLeaf != 0 && id >= 0 && id < int64(len(weights)):
			return len(modes) + int(id)
		}
		return -1
	}
	for i, yes := range n.Ints("nodes_truenodeids") {
		e.nodes[i].trueBranch = place(yes, yesLeaf[i])
		e.nodes[i].falseBranch = place(n.Ints("nodes_falsenodeids")[i], noLeaf[i])
	}
	for i, w := range weights {
		e.nodes = append(e.nodes, treeNode{mode: modeLeaf, weights: []leafWeight{{int(targets[i]), w}}})
	}
	for _, root := range n.Ints("tree_roots") {
		e.roots = append(e.roots, place(root, 0))
	}
	aggregates := map[int64]string{0: "AVERAGE", 1: "SUM", 2: "MIN", 3: "MAX"}
	transforms := map[int64]string{0: "NONE", 1: "SOFTMAX", 2: "LOGISTIC", 3: "SOFTMAX_ZERO",
		4: "PROBIT"}
	return e.scores(int(count), nil, aggregates[n.Int("aggregate_function", 1)],
		transforms[n.Int("post_transform", 0)])
}

// readSets assigns a set of values to each split that tests set membership, in node order. The
// argument holds all sets concatenated, each terminated by a NaN. readSets returns false if there
// are too few sets.
func (e *ensemble) readSets(sets []float32) (ok bool) {
	for i := range e.nodes {
		if n := &e.nodes[i]; n.mode == modeMember {
			end := slices.IndexFunc(sets, func(v float32) bool { return v != v })
			if end < 0 {
				return false
			}
			n.values, sets = slices.Sorted(slices.Values(sets[:end])), sets[end+1:]
		}
	}
	return true
}

// scores returns the ensemble's output, which consists of `count` scores. It adds the offsets in
// `base` to the scores, and then applies the given ONNX post_transform.
func (e *ensemble) scores(count int, base []float32, aggregate, transform string) (value, error) {
	if e.average = aggregate == "AVERAGE"; !e.average && aggregate != "SUM" {
		return value{}, fmt.Errorf("aggregate_function is %.40s; expected SUM or AVERAGE", aggregate)
	}
	if base == nil {
		base = make([]float32, count)
	}
	if len(base) != count || len(e.roots) == 0 {
		return value{}, errTrees
	}
	v, err := applyPostTransform(e, base, transform)
	unbiased := slices.Max(base) == 0 && slices.Min(base) == 0
	if v.expr == scores && count > 1 && unbiased && e.outputsProbabilities() {
		v.expr = probabilities
	}
	return v, err
}

// treeWeight returns the factor by which each leaf weight is multiplied.
func (e *ensemble) treeWeight() float64 {
	if e.average {
		return 1 / float64(len(e.roots))
	}
	return 1
}

// outputsProbabilities reports whether the scores are already probabilities, as in a random forest.
// This is the case if no leaf weight is negative and every leaf contributes a total of 1/n, where n
// is the number of trees.
func (e *ensemble) outputsProbabilities() bool {
	for _, n := range e.nodes {
		var sum float64
		for _, v := range n.weights {
			sum += float64(v.weight)
			if v.weight < 0 {
				return false
			}
		}
		if n.mode == modeLeaf && !(math.Abs(sum*e.treeWeight()*float64(len(e.roots))-1) < 1e-4) {
			return false
		}
	}
	return true
}
