// Package classic imports the graphs that scikit-learn, XGBoost and LightGBM are converted to. They
// use the domain ai.onnx.ml. Tree ensembles become a forest; linear models and perceptrons become
// layers.
//
// Such a graph has three parts. The first makes features, each of one column. The second is one
// model. The third turns its scores into probabilities, and is recognised as a whole.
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

// Limits against graphs that multiply their values.
const (
	maxFeatures = 1 << 21 // of all values together
	maxSteps    = 16      // from a column to a feature
	maxExprLen  = 1000    // characters that describe a graph's ending
)

// Column is a place in a row of raw inputs.
type Column struct {
	Name       string
	Categories []string // if the value is an index among them
	// for each category, the number that the graph gets; nil if it gets the index
	Numbers []float32
	Boolean bool // whether the value is 0 for false and 1 for true
}

// Model is an imported graph. It gives logits or numbers. With two classes and one output, that is
// the logit of the second class.
type Model struct {
	Spec    nn.Spec // without a loss
	Params  []float32
	Classes []string // the graph's own labels, if it has any
	// by column: the input that layers take for a missing value, if the graph says what one means
	MissingInputs map[string]float32

	Unmatched []modelimport.UnmatchedCategories
}

// Supports reports whether a graph is for this package.
func Supports(g *onnxfile.Graph) bool {
	return slices.ContainsFunc(g.Nodes, func(n onnxfile.Node) bool { return n.Domain == domain })
}

// value is what a node computes for one row: features, or else a function of the model's scores.
type value struct {
	features []feature
	rank     int // axes, with that of the rows; all but the first and the last have length 1

	expr   string    // such as Sigmoid(z), where z are the scores
	scorer scorer    // computes z
	bias   []float32 // is part of z
}

// scorer is the model within a graph.
type scorer interface {
	// build returns the model, whose scores get a bias and then go through a link of package forest.
	build(bias []float32, link string) (Model, error)
	// scaled returns the model with a factor for each score, and how many numbers it has copied.
	scaled(by []float32) (scorer, int)
	// concatScores returns a model that has the single score of another behind its own scores; nil if
	// they are of different kinds.
	concatScores(other scorer, scores int) (scorer, int)
}

// graphReader follows a graph from its inputs to its answer.
type graphReader struct {
	graph    *onnxfile.Graph
	columns  []Column
	values   map[string]value
	folded   map[string]*onnxfile.Tensor // constants that nodes have computed
	features int                         // made so far

	unmatched []modelimport.UnmatchedCategories
}

// operator computes a node's value from that of its first input that is no constant.
type operator func(r *graphReader, n *onnxfile.Node, x value) (value, error)

// operators has what may come before a model, and the models. Endings have a table of their own.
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

// Import converts a graph that reads the columns, by name or else in order. If numbers is true, its
// answers are no probabilities, and a final sigmoid stays.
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
	if m.Classes != nil && len(m.Classes) != max(len(v.bias), 2) {
		err = cmp.Or(err, fmt.Errorf("%d scores for %d classes", len(v.bias), len(m.Classes)))
	}
	return m, err
}

// predictionOutput names the output with probabilities or numbers. A classifier's label comes
// before it.
func predictionOutput(g *onnxfile.Graph) (string, error) {
	for _, out := range g.Outputs {
		if out.Type == 0 || out.Type.IsFloat() { // ZipMap's is no tensor
			return out.Name, nil
		}
	}
	return "", errors.New("the graph gives only labels; convert the model with its probabilities")
}

// dependencies returns the nodes that a value depends on, in order.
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

// checkOperators names all operators that are in neither table.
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
		way = "choir hashes words and keeps no vocabulary, so give the column kind text, and distil a " +
			"student from the model's answers with --teacher-outputs"
	}
	return fmt.Errorf("unsupported operators: %s; %s", strings.Join(names[:min(len(names), 60)], ", "),
		way)
}

const unsupportedHint = "leave them out of the pipeline, or distil a student from the model's answers with " +
	"--teacher-outputs"

// evalNode computes a node's value. A classifier's scores are its last output.
func (r *graphReader) evalNode(n *onnxfile.Node) (err error) {
	i := slices.IndexFunc(n.Inputs, func(name string) bool { return r.tensor(name) == nil })
	if i < 0 {
		return r.foldConstant(n)
	}
	x, ok := r.values[n.Inputs[i]]
	switch {
	case !ok:
		return fmt.Errorf("%.80q is no feature and no score", n.Inputs[i])
	case x.scorer != nil:
		x, err = r.applyPostOp(n, x)
	case operators[n.Op] == nil || i > 0 && n.Op != "Add" && n.Op != "Mul":
		return errors.New("such steps before the model are not supported; " + unsupportedHint)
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

// foldConstant computes the constants that skl2onnx leaves to the runtime: the deviations of a PCA,
// and the word that an imputer fills in.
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
		return errors.New("it reads no input; fold the graph's constants")
	}
	r.folded[n.Outputs[0]] = &t
	return nil
}

// classesOf returns a classifier's labels: an attribute, or the constant that a label comes from.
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
