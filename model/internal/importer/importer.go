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
	// Numbers is true for a regression model. The importer keeps the final sigmoid of a regression
	// model, but removes that of a classifier.
	Numbers bool
}

// A Column is a named range of Width features in a row, starting at index At.
type Column struct {
	Name      string
	At, Width int
	IDs       bool // whether the column holds ids
	Boolean   bool // whether the column holds 0 for false and 1 for true
	// Categories lists the categories of a categorical column, and is nil for other columns. The
	// column's value in a row is an index into this list.
	Categories []string
	// Numbers holds the number that the graph expects as input for each category. It is nil if the
	// graph expects the category's index.
	Numbers []float32
	Largest int // the largest id; 0 if unknown
}

// Result is an imported model. For each example it outputs a vector of logits or regression values.
type Result struct {
	Spec    nn.Spec // the architecture; Import does not set its loss
	Params  []float32
	Classes []string // the class labels stored in the graph, if any
	// Removed names the activation that the importer removed from the end of the graph to obtain
	// logits: "sigmoid", "softmax" or "logsoftmax". It is empty if none was removed.
	Removed string
	// MissingInputs maps a column name to the number that replaces missing values in that column;
	// see schemas.WithGaps.
	MissingInputs map[string]float32

	Unmatched []modelimport.UnmatchedCategories
	// See classic.Model.
	Rounding, Assumption string

	// outputBounds is a range that contains all of the model's outputs. It is set only for neural
	// networks.
	outputBounds *interval
	// Some graphs expect each category as a particular number, so the importer adds layers that
	// convert category indices to those numbers. `codes` maps the name of each such layer to the
	// mean and standard deviation of its numbers in each column.
	codes map[string][]schemas.Spread
}

// A builder converts a graph in a single pass, by evaluating its nodes on symbolic values instead
// of numbers.
type builder struct {
	graph    *onnxfile.Graph
	in       Input
	input    *layer
	columnAt map[int32]*Column // maps an index in the input row to the column that it belongs to
	values   map[string]value  // the constants and node outputs so far, keyed by tensor name
	// folded holds the names of the convolution biases that the exporter derived from BatchNorm
	// layers. Names are added as the graph is read. The convBias method uses them to detect an
	// exporter bug that gives two convolutions the same bias.
	folded map[string]bool
	batch  int64 // the graph's batch size, or dynamicBatch
	// These two budgets limit the memory and time that an import may use. constantBudget is the
	// number of constant tensor elements that the import may still compute. indexBudget is the same
	// for element indices (value.indices).
	constantBudget, indexBudget int
}

// These constants limit the memory and time that an import may use. For comparison, importing
// MobileNet v2 at 224 × 224 pixels needs a tenth of maxIndices.
const (
	maxIndices = 1 << 27
	// These limit the number of tensor elements that an import may compute from constants. The
	// limit is baseConstantBudget, plus constantBudgetFactor times the number of constant elements
	// in the file.
	baseConstantBudget   = 1 << 20
	constantBudgetFactor = 8
)

// Import converts the ONNX graph g to a choir model. The Input describes the rows that the model
// will read. Import does not modify g.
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
