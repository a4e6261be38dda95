// Package classic imports ONNX graphs converted from scikit-learn, XGBoost and LightGBM models,
// which use operators of the ai.onnx.ml domain. Supports detects such a graph and Import converts
// it. Tree ensembles become a forest; linear models and multilayer perceptrons become network
// layers.
//
// A graph must have three stages. Preprocessing computes features, each from a single column. One
// model then computes scores from the features. Post-processing turns the scores into
// probabilities, and is matched as a whole against known patterns.
package classic

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/modelimport"
	"choir.example/model/internal/forest"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

const domain = "ai.onnx.ml"

// Limits on the size of the imported model, so that a small graph cannot exhaust memory.
const (
	maxFeatures = 1 << 21 // maximum total number of features in all intermediate values of the graph
	maxSteps    = 16      // maximum number of preprocessing operations between a column and a feature
	maxExprLen  = 1000    // maximum length of the expression that describes the post-processing
)

// Column describes one position in a row of raw inputs.
type Column struct {
	Name       string
	Categories []string // set for a categorical column, whose raw value is an index into this list
	// Numbers holds the number that the graph receives for each category. If it is nil, the graph
	// receives the category's index.
	Numbers []float32
	Boolean bool // whether the value is 0 for false and 1 for true
}

// Model is an imported graph. Its outputs are logits or regression values. If a binary classifier
// has a single output, it is the logit of the second class.
type Model struct {
	Spec    nn.Spec // the architecture; its loss is not set
	Params  []float32
	Classes []string // the class labels stored in the graph, if any
	// MissingInputs maps a column name to the number that replaces the column's missing values in
	// the network's input. It lists only the columns for which the ONNX graph handles missing
	// values.
	MissingInputs map[string]float32

	Unmatched []modelimport.UnmatchedCategories
	// Rounding says why the graph's trees may differ from those that it was converted from, or is "".
	Rounding string
	// Assumption is a condition, unknown to the graph, without which they differ, or is "".
	Assumption string
}

// Supports reports whether a graph uses the ai.onnx.ml domain and should therefore be imported by
// this package.
func Supports(g *onnxfile.Graph) bool {
	return slices.ContainsFunc(g.Nodes, func(n onnxfile.Node) bool { return n.Domain == domain })
}

// value is a symbolic description of what a graph node outputs for one row. A preprocessing node
// outputs a list of features. The node that holds the model, and every node after it, outputs a
// function of the model's raw scores.
type value struct {
	features []feature
	// rank is the number of axes of the tensor, including the batch axis. All axes except the first
	// and the last have length 1.
	rank int

	expr   string    // the output as an expression in the model's raw scores z, such as Sigmoid(z)
	scorer scorer    // the trees or linear model that computes the raw scores
	bias   []float32 // constants that are added to the scorer's outputs to give the raw scores
}

// scorer is the model stage of a graph, which computes scores from features.
type scorer interface {
	// build returns the imported model. The model adds the bias to the scores and then applies the
	// link function, which is one of those in package forest.
	build(bias []float32, link string) (Model, error)
	// scaled returns a copy of the model in which each score is multiplied by the corresponding
	// element of `by`. It also returns the number of values copied.
	scaled(by []float32) (scorer, int)
	// concatScores joins two models. The result outputs this model's scores, followed by the single
	// score of `other`. It is nil if the models cannot be joined, for example because they are of
	// different kinds. The second result is the number of values that were copied.
	concatScores(other scorer, scores int) (scorer, int)
}

// graphReader evaluates a graph symbolically, from its inputs to its prediction output.
type graphReader struct {
	graph   *onnxfile.Graph
	columns []Column
	values  map[string]value
	folded  map[string]*onnxfile.Tensor // constants computed by constant folding
	// number of features created so far; must not exceed maxFeatures
	features int

	unmatched  []modelimport.UnmatchedCategories
	rounding   string
	assumption string
}

// operator computes the output of node n from x, the value of its first non-constant input.
type operator func(r *graphReader, n *onnxfile.Node, x value) (value, error)

// operators lists the supported preprocessing and model operators. Post-processing operators are
// listed in postOperators.
var operators = map[string]operator{
	"Identity":              (*graphReader).identity,
	"Cast":                  (*graphReader).cast,
	"Reshape":               (*graphReader).reshape,
	"Concat":                (*graphReader).concat,
	"Gather":                (*graphReader).gather,
	"ArrayFeatureExtractor": (*graphReader).gather,
	"Add":                   (*graphReader).arithmetic,
	"Sub":                   (*graphReader).arithmetic,
	"Mul":                   (*graphReader).arithmetic,
	"Div":                   (*graphReader).arithmetic,
	"Scaler":                (*graphReader).scaler,
	"Imputer":               (*graphReader).imputer,
	"OneHotEncoder":         (*graphReader).oneHot,
	"LabelEncoder":          (*graphReader).labelEncoder,
	"Where":                 (*graphReader).where,

	"MatMul":                 (*graphReader).matMul,
	"LinearClassifier":       (*graphReader).linearClassifier,
	"LinearRegressor":        (*graphReader).linearRegressor,
	"TreeEnsemble":           (*graphReader).treeEnsemble,
	"TreeEnsembleClassifier": (*graphReader).treeClassifier,
	"TreeEnsembleRegressor":  (*graphReader).treeRegressor,
}

// Import converts a graph to a Model. Graph inputs are matched to columns by name, or else by
// position.
//
// Set `numbers` to true for a regression model. If such a graph ends in a sigmoid, Import keeps the
// sigmoid. For a classifier, Import returns a model that outputs logits.
func Import(g *onnxfile.Graph, columns []Column, numbers bool) (Model, error) {
	output, err := predictionOutput(g)
	if err != nil {
		return Model{}, err
	}
	r := &graphReader{graph: g, columns: columns, values: map[string]value{},
		folded: map[string]*onnxfile.Tensor{}}
	nodes := dependencies(g, output)
	if err := errors.Join(checkOperators(nodes), r.bind()); err != nil {
		return Model{}, err
	}
	for _, n := range nodes {
		if err := r.evalNode(n); err != nil {
			return Model{}, fmt.Errorf("%s %.80q: %w", n.Op, cmp.Or(n.Name, n.Outputs[0]), err)
		}
	}
	v := r.values[output]
	link, err := v.link(numbers)
	if err != nil {
		return Model{}, err
	}
	m, err := v.scorer.build(v.bias, link)
	if link == forest.MeanLogit {
		v.bias = v.bias[:1]
	}
	m.Classes, m.Unmatched = classesOf(g), r.unmatched
	m.Rounding = r.rounding
	m.Assumption = r.assumption
	if m.Classes != nil && len(m.Classes) != max(len(v.bias), 2) {
		err = cmp.Or(err, fmt.Errorf("the model outputs %d scores, which does not match its %d "+
			"class labels",
			len(v.bias), len(m.Classes)))
	}
	return m, err
}

// predictionOutput returns the name of the graph output that holds probabilities or regression
// values. It skips a classifier's label output, which comes first.
func predictionOutput(g *onnxfile.Graph) (string, error) {
	for _, out := range g.Outputs {
		if out.Type == 0 || out.Type.IsFloat() { // the output of ZipMap is not a tensor and has type 0
			return out.Name, nil
		}
	}
	return "", errors.New("the graph outputs only class labels; convert the model again with a " +
		"probability output")
}

// dependencies returns the nodes that the named value depends on, in graph order.
func dependencies(g *onnxfile.Graph, name string) (nodes []*onnxfile.Node) {
	wanted := map[string]bool{name: true}
	for i, n := range slices.Backward(g.Nodes) {
		if slices.ContainsFunc(n.Outputs, func(out string) bool { return wanted[out] }) {
			nodes = append(nodes, &g.Nodes[i])
			for _, in := range n.Inputs {
				wanted[in] = true
			}
		}
	}
	slices.Reverse(nodes)
	return nodes
}

// checkOperators returns an error that lists all unsupported operators. An operator is supported if
// it is in the operators map or in postOperators.
func checkOperators(nodes []*onnxfile.Node) error {
	counts := map[string]int{}
	for _, n := range nodes {
		if n.Domain != "" && n.Domain != domain {
			counts[n.Domain+"."+n.Op]++
		} else if operators[n.Op] == nil && !slices.Contains(postOperators, n.Op) {
			counts[n.Op]++
		}
	}
	var names []string
	for _, op := range slices.Sorted(maps.Keys(counts)) {
		names = append(names, fmt.Sprintf("%.60s (%d)", op, counts[op]))
	}
	if names == nil {
		return nil
	}
	way := unsupportedHint
	if counts["TfIdfVectorizer"] > 0 {
		way = "choir cannot import a TF-IDF vocabulary, because it hashes words instead; set the " +
			"column's kind to text, and distil a student from the model's predictions with --teacher-outputs"
	}
	return fmt.Errorf("unsupported operators: %s; %s", strings.Join(names[:min(len(names), 60)], ", "),
		way)
}

const unsupportedHint = "remove the unsupported steps from the pipeline, or distil a student " +
	"from the model's predictions with --teacher-outputs"

// evalNode computes the value of a graph node, and stores the value under the name of the node's
// last output. The last output is used because classifiers put their scores there.
func (r *graphReader) evalNode(n *onnxfile.Node) (err error) {
	i := slices.IndexFunc(n.Inputs, func(name string) bool { return r.tensor(name) == nil })
	if i < 0 {
		return r.foldConstant(n)
	}
	x, ok := r.values[n.Inputs[i]]
	switch {
	case !ok:
		return fmt.Errorf("input %.80q is not computed from the graph's inputs by any earlier operator",
			n.Inputs[i])
	case x.scorer != nil:
		x, err = r.applyPostOp(n, x)
	case operators[n.Op] == nil || i > 0 && n.Op != "Add" && n.Op != "Mul":
		return errors.New("this step is not supported before the model; " + unsupportedHint)
	default:
		x, err = operators[n.Op](r, n, x)
	}
	if r.features += len(x.features); r.features > maxFeatures {
		return errTooWide
	}
	r.values[n.Outputs[len(n.Outputs)-1]] = x
	return err
}

var errTooWide = errors.New("the graph has too many features; convert a smaller model")

// constant returns the node's input i if it is a constant, and otherwise an empty tensor.
func (r *graphReader) constant(n *onnxfile.Node, i int) *onnxfile.Tensor {
	if i < len(n.Inputs) && r.tensor(n.Inputs[i]) != nil {
		return r.tensor(n.Inputs[i])
	}
	return &onnxfile.Tensor{}
}

func (r *graphReader) tensor(name string) *onnxfile.Tensor {
	return cmp.Or(r.graph.Constants[name], r.folded[name])
}

// foldConstant evaluates a node whose inputs are all constant. It supports the two such nodes that
// skl2onnx emits: one computes the standard deviations of a PCA, and the other the fill value of a
// string imputer.
func (r *graphReader) foldConstant(n *onnxfile.Node) error {
	t, words := *r.constant(n, 0), n.Strings("values_strings")
	if r.features += len(t.Floats); r.features > maxFeatures {
		return errTooWide
	}
	switch {
	case n.Op == "Sqrt":
		t.Floats = slices.Clone(t.Floats)
		for i, v := range t.Floats {
			t.Floats[i] = float32(math.Sqrt(float64(v)))
		}
	case n.Op == "LabelEncoder" && len(words) == 1 && len(t.Ints) == 1 &&
		slices.Equal(t.Ints, n.Ints("keys_int64s")):
		t = onnxfile.Tensor{Type: onnxfile.String, Shape: t.Shape, Strings: words}
	default:
		return errors.New("the operator has only constant inputs; apply constant folding to the graph")
	}
	r.folded[n.Outputs[0]] = &t
	return nil
}

// classesOf returns a classifier's class labels. They are stored either in an attribute or in the
// constant from which the predicted label is selected.
func classesOf(g *onnxfile.Graph) []string {
	for _, n := range g.Nodes {
		labels := labelsOf(&n)
		if n.Op == "ArrayFeatureExtractor" && len(n.Inputs) > 0 && g.Constants[n.Inputs[0]] != nil {
			t := g.Constants[n.Inputs[0]]
			labels = withNumberTexts(t.Strings, t.Ints)
		}
		if labels != nil {
			return labels
		}
	}
	return nil
}

func labelsOf(n *onnxfile.Node) []string {
	return withNumberTexts(n.Strings("classlabels_strings"),
		slices.Concat(n.Ints("classlabels_int64s"), n.Ints("classlabels_ints")))
}

func withNumberTexts(texts []string, numbers []int64) []string {
	texts = slices.Clone(texts)
	for _, v := range numbers {
		texts = append(texts, strconv.FormatInt(v, 10))
	}
	return texts
}
