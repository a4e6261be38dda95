// Package importer converts an ONNX graph to choir's own layers and parameters. Package model uses
// it to import third-party models.
//
// ForSchema imports a graph that reads a schema's columns and predicts its label. WithoutSchema
// infers the input shape from the graph. Both are built on Import, which rejects any operator or
// attribute that it cannot reproduce exactly. See model/DESIGN.md for how the conversion works.
package importer

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/model/internal/classic"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

// Input describes the rows of features that the imported model reads.
type Input struct {
	Shape   []int    // the network's input shape: [features] or [height, width, channels]
	Columns []Column // nil if the features have no named columns
	Numbers bool     // true for regression; a final sigmoid is then not removed
}

// A Column is a named range of Width features in a row, starting at index At.
type Column struct {
	Name       string
	At, Width  int
	IDs        bool     // whether it holds ids
	Boolean    bool     // whether it holds 0 for false and 1 for true
	Categories []string // set for a categorical column, whose feature is an index into this list
	// the code that the graph expects for each category; nil if it expects indices
	Numbers []float32
	Largest int // the largest id; 0 if unknown
}

// Result is an imported model. For each example it outputs a vector of logits or regression values.
type Result struct {
	Spec    nn.Spec // the architecture; Import does not set its loss
	Params  []float32
	Classes []string // the class labels stored in the graph, if any
	// the final "sigmoid", "softmax" or "logsoftmax" that was removed, if any
	Removed       string
	MissingInputs map[string]float32 // fill value for missing data, by column; see schemas.WithGaps

	Unmatched []modelimport.UnmatchedCategories

	outputBounds *interval // bounds on the outputs; set only for networks
	// statistics of category codes, by the name of the layer that outputs them
	codes map[string][]schemas.Spread
}

// A builder converts a graph in a single pass, by evaluating its nodes on symbolic values instead
// of numbers.
type builder struct {
	graph    *onnxfile.Graph
	in       Input
	input    *layer
	columnAt map[int32]*Column // the column at each index of a row
	values   map[string]value  // keyed by tensor name in the graph
	folded   map[string]bool   // biases that the exporter folded from BatchNorm layers; see convBias
	batch    int64             // the graph's batch size, or dynamicBatch
	// constantBudget and indexBudget bound memory and time. They are the remaining number of
	// constant elements and view indices that may be computed.
	constantBudget, indexBudget int
}

// Limits on memory and time. MobileNet v2 at 224 × 224 pixels uses a tenth of maxIndices.
const (
	maxIndices           = 1 << 27
	baseConstantBudget   = 1 << 20 // each constant element in the file adds constantBudgetFactor
	constantBudgetFactor = 8
)

// Import converts g to a model that reads rows described by in. It does not modify g.
func Import(g *onnxfile.Graph, in Input) (Result, error) {
	if classic.Supports(g) {
		return importClassic(g, in)
	}
	output, err := chooseOutput(g)
	if err != nil {
		return Result{}, err
	}
	b := newBuilder(g, in)
	if err := b.runAll(dependencies(g, output)); err != nil {
		return Result{}, err
	}
	return b.finish(b.values[output])
}

func newBuilder(g *onnxfile.Graph, in Input) *builder {
	b := &builder{graph: g, in: in, input: &layer{shape: in.Shape}, values: map[string]value{},
		folded: map[string]bool{}, indexBudget: maxIndices}
	room := int64(baseConstantBudget)
	for name, t := range g.Constants {
		if t.Type != onnxfile.String {
			b.values[name] = value{shape: t.Shape, batchAxis: noAxis, float: t.Type.IsFloat(),
				floats: t.Floats, ints: t.Ints, present: true}
			room += constantBudgetFactor * int64(t.Len())
		}
	}
	b.constantBudget = int(min(room, 1<<30))
	return b
}

// chooseOutput returns the name of the graph's only output or, if there are several, of its only
// floating-point output.
func chooseOutput(g *onnxfile.Graph) (string, error) {
	outputs := g.Outputs
	if len(outputs) > 1 {
		outputs = slices.DeleteFunc(slices.Clone(outputs), func(v onnxfile.Value) bool {
			return v.Type != 0 && !v.Type.IsFloat()
		})
	}
	if len(outputs) != 1 {
		return "", fmt.Errorf("the graph has %d outputs; export it with a single output that holds the "+
			"logits or predicted values",
			len(g.Outputs))
	}
	return outputs[0].Name, nil
}

// dependencies returns the nodes that an output depends on, in the graph's order.
func dependencies(g *onnxfile.Graph, output string) (nodes []*onnxfile.Node) {
	needed := map[string]bool{output: true}
	for i := range slices.Backward(g.Nodes) {
		n := &g.Nodes[i]
		if slices.ContainsFunc(n.Outputs, func(s string) bool { return s != "" && needed[s] }) {
			nodes = append(nodes, n)
			for _, name := range n.Inputs {
				needed[name] = true
			}
		}
	}
	slices.Reverse(nodes)
	return nodes
}

// run applies a node's operator and stores the values of its outputs.
func (b *builder) run(n *onnxfile.Node) error {
	op := operators[qualifiedName(n)]
	if len(n.Inputs) < op.minInputs || len(n.Inputs) > max(op.maxInputs, op.minInputs) &&
		op.maxInputs != variadic {
		return malformed("the operator has the wrong number of inputs (%d)", len(n.Inputs))
	}
	c := &call{builder: b, Node: n, args: make([]value, max(len(n.Inputs), op.maxInputs))}
	for i, name := range n.Inputs {
		c.args[i] = b.values[name]
		if !c.args[i].present && (name != "" || i < op.minInputs || op.maxInputs == variadic) {
			return fmt.Errorf("input %.80q cannot be read (it is a string tensor, a recurrent cell's "+
				"state, or missing from the file); export the model without this input", name)
		}
		if (c.args[i].sequence != nil) != (n.Op == "SequenceAt" && i == 0) {
			return malformed("the operator receives a sequence where it expects a tensor, or vice versa")
		}
	}
	results, err := op.apply(c)
	if err != nil {
		return err
	}
	for i, v := range results[:min(len(results), len(n.Outputs))] {
		if name := n.Outputs[i]; b.values[name].present {
			return malformed("%.80q is computed twice", name)
		} else if name != "" {
			b.values[name] = v
		}
	}
	return nil
}

// finish builds the network that computes the graph's output (out). Unless the outputs are
// regression values, it first removes a final sigmoid or softmax.
func (b *builder) finish(out value) (Result, error) {
	if out.layer == nil {
		return Result{}, malformed("its output does not depend on its inputs")
	}
	if out.batchAxis > 0 && size(out.shape[:out.batchAxis]) > 1 {
		return Result{}, errors.New("the output's first axis must be the batch axis; transpose " +
			"the output")
	}
	var removed string
	switch l := out.layer; {
	case b.in.Numbers:
	case l.Activation == "sigmoid":
		removed, out.layer = l.Activation, l.from[0]
	case l.isSoftmax() && out.isBijective():
		removed, out.layer = l.Kind, l.from[0]
	}
	last, err := b.arrangePortably(out.layer, out.indices, []int{len(out.indices)})
	if err != nil {
		return Result{}, err
	}
	if err := b.composeSoftmaxes(last); err != nil {
		return Result{}, err
	}
	ending := outputBounds(last)
	if removed == "" && !b.in.Numbers && ending.isInUnit() {
		last.freezeConstants(map[*layer]bool{})
	}
	r, err := b.network(last)
	r.Removed, r.outputBounds = removed, &ending
	return r, err
}

// malformed returns the error for a graph that violates the ONNX specification.
func malformed(format string, args ...any) error {
	return fmt.Errorf("the graph is not valid: "+format+"; export the model again", args...)
}
