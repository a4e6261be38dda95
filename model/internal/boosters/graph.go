package boosters

import (
	"fmt"
	"math"
	"strconv"

	"choir.example/model/internal/classic"
	"choir.example/model/internal/onnxfile"
)

// The comparison modes of a split, numbered as in the ONNX TreeEnsemble operator.
const (
	modeLEQ    = 0
	modeLT     = 1
	modeEQ     = 4
	modeMember = 6
)

// split is an internal tree node. Rows that pass its test go to trueBranch, and all other rows go
// to falseBranch.
type split struct {
	feature                 int64
	mode                    int64
	threshold               float32   // the value that the feature is compared with
	members                 []float32 // the values that pass the test if mode is modeMember
	missingGoesTrue         bool      // whether a missing value goes to trueBranch
	trueBranch, falseBranch nodeRef
}

// nodeRef refers to a split or a leaf by its index in the ensemble.
type nodeRef struct {
	index int64
	leaf  bool
}

// ensemble holds the splits and leaves of all trees of a model.
type ensemble struct {
	splits  []split
	values  []float32 // the value of each leaf
	targets []int64   // for each leaf, the index of the score that it adds to
	roots   []int64
}

func (e *ensemble) addSplit(s split) nodeRef {
	e.splits = append(e.splits, s)
	return nodeRef{index: int64(len(e.splits) - 1)}
}

func (e *ensemble) addLeaf(score int, value float64) nodeRef {
	e.values, e.targets = append(e.values, float32(value)), append(e.targets, int64(score))
	return nodeRef{int64(len(e.values) - 1), true}
}

func (e *ensemble) addTree(root nodeRef) {
	// The ONNX TreeEnsemble operator requires every root to be a split. If the tree is a single
	// leaf, add a split whose two branches both lead to that leaf.
	if root.leaf {
		root = e.addSplit(split{trueBranch: root, falseBranch: root})
	}
	e.roots = append(e.roots, root.index)
}

const domain = "ai.onnx.ml"

// Producer is the producer name of the graphs that Read returns.
const Producer = "choir's reader of boosters"

var missing = float32(math.NaN())

func ints(list ...int64) onnxfile.Attribute {
	return onnxfile.Attribute{Kind: onnxfile.KindInts, Ints: list}
}

func oneInt(n int) onnxfile.Attribute {
	return onnxfile.Attribute{Kind: onnxfile.KindInt, Ints: []int64{int64(n)}}
}

func floats(list []float32) onnxfile.Attribute {
	return onnxfile.Attribute{Kind: onnxfile.KindFloats, Floats: list}
}

// attributes returns the ensemble as the attributes of an ONNX TreeEnsemble node.
func (e *ensemble) attributes(scores int) map[string]onnxfile.Attribute {
	lists := map[string][]int64{}
	var tests []int64
	var values, members []float32
	for _, s := range e.splits {
		for name, v := range map[string]int64{"nodes_featureids": s.feature,
			"nodes_truenodeids": s.trueBranch.index, "nodes_trueleafs": boolToInt(s.trueBranch.leaf),
			"nodes_falsenodeids": s.falseBranch.index, "nodes_falseleafs": boolToInt(s.falseBranch.leaf),
			"nodes_missing_value_tracks_true": boolToInt(s.missingGoesTrue)} {
			lists[name] = append(lists[name], v)
		}
		tests, values = append(tests, s.mode), append(values, s.threshold)
		if s.mode == modeMember {
			members = append(append(members, s.members...), missing)
		}
	}
	all := map[string]onnxfile.Attribute{"n_targets": oneInt(scores), "tree_roots": ints(e.roots...),
		"nodes_modes":  {Kind: onnxfile.KindTensor, Tensor: &onnxfile.Tensor{Ints: tests}},
		"nodes_splits": floats(values), "membership_values": floats(members),
		"leaf_weights": floats(e.values), "leaf_targetids": ints(e.targets...)}
	for name, list := range lists {
		all[name] = ints(list...)
	}
	return all
}

func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// graph returns the model as an ONNX graph with one input per feature.
func (b *booster) graph(columns []classic.Column) (*onnxfile.Graph, error) {
	// The names of the graph's intermediate values start with a newline, so that they cannot
	// collide with a column name.
	name := func(node int) string { return "\n" + strconv.Itoa(node) }
	g := &onnxfile.Graph{Producer: Producer, Constants: map[string]*onnxfile.Tensor{
		name(-1): {Type: onnxfile.Float, Shape: []int{len(b.baseScore)}, Floats: b.baseScore}}}
	add := func(n onnxfile.Node) string {
		n.Outputs = []string{name(len(g.Nodes))}
		g.Nodes = append(g.Nodes, n)
		return n.Outputs[0]
	}
	bound, err := bindFeatures(b.features, columns)
	if columns != nil && err != nil {
		return nil, err
	}
	var features []string
	for i, f := range b.features {
		in := onnxfile.Value{Name: fmt.Sprint("x", i), Type: onnxfile.Float,
			Shape: []int{onnxfile.DynamicDim, 1}}
		if columns != nil {
			in.Name = bound[i].Name
		}
		features = append(features, in.Name)
		if columns != nil && f.categories != nil {
			in.Type, features[i] = onnxfile.String, add(f.encoder(in.Name))
		}
		g.Inputs = append(g.Inputs, in)
	}
	x := add(onnxfile.Node{Op: "Concat", Name: "features", Inputs: features,
		Attributes: map[string]onnxfile.Attribute{"axis": oneInt(1)}})
	x = add(onnxfile.Node{Op: "TreeEnsemble", Name: "trees", Domain: domain, Inputs: []string{x},
		Attributes: b.trees.attributes(len(b.baseScore))})
	x = add(onnxfile.Node{Op: "Add", Name: "base", Inputs: []string{x, name(-1)}})
	if b.link != "" {
		x = add(onnxfile.Node{Op: b.link, Name: "link", Inputs: []string{x}})
	}
	g.Outputs = []onnxfile.Value{{Name: x, Type: onnxfile.Float}}
	return g, nil
}

// encoder returns a LabelEncoder node that maps each category name to its code. Unknown categories
// become missing values.
func (f feature) encoder(column string) onnxfile.Node {
	codes := make([]float32, len(f.categories))
	for i := range codes {
		codes[i] = float32(i)
	}
	return onnxfile.Node{Op: "LabelEncoder", Name: column, Domain: domain, Inputs: []string{column},
		Attributes: map[string]onnxfile.Attribute{
			"keys_strings":  {Kind: onnxfile.KindStrings, Strings: f.categories},
			"values_floats": floats(codes),
			"default_float": {Kind: onnxfile.KindFloat, Floats: []float32{missing}}}}
}
