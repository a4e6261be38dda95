// Package importer turns an ONNX graph into choir's own layers and parameters. What it does not
// understand exactly, it refuses. model/DESIGN.md explains how it works.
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

// Input says where the graph's inputs lie in a row of features.
type Input struct {
	Shape   []int    // of the network's input: [features] or [height, width, channels]
	Columns []Column // nil for plain numbers
	Numbers bool     // whether the outputs are wanted as they are, with a final sigmoid
}

// A Column is a part of a row of features.
type Column struct {
	Name       string
	At, Width  int
	IDs        bool      // whether it holds ids
	Boolean    bool      // whether it holds 0 for false and 1 for true
	Categories []string  // of a category, whose feature is its index here
	Numbers    []float32 // that the graph knows the categories by; nil if by their indices
	Largest    int       // of its ids; 0 if unknown
}

// Result is an imported model. Its outputs have one axis, and are logits or numbers.
type Result struct {
	Spec          nn.Spec // without a loss
	Params        []float32
	Classes       []string           // the graph's own labels, if it has any
	Removed       string             // "sigmoid", "softmax" or "logsoftmax" if the graph ended in it
	MissingInputs map[string]float32 // as for schemas.WithGaps

	Unmatched []modelimport.UnmatchedCategories

	outputBounds *interval                   // of a network's outputs
	codes        map[string][]schemas.Spread // of the layers that give categories' codes
}

// A builder runs through a graph once, and computes with values instead of numbers.
type builder struct {
	graph    *onnxfile.Graph
	in       Input
	input    *layer
	columnAt map[int32]*Column // by the place in a row
	values   map[string]value  // by the graph's names
	folded   map[string]bool   // biases that the exporter made of BatchNorms; see convBias
	batch    int64             // number of rows that the graph takes, or dynamicBatch
	// Numbers that may still be computed: of constants, and places of layers' outputs.
	constantBudget, indexBudget int
}

// Limits on memory and time. MobileNet v2 for 224 × 224 pixels takes a tenth of the places.
const (
	maxIndices           = 1 << 27
	baseConstantBudget   = 1 << 20 // beside constantBudgetFactor times those of the file
	constantBudgetFactor = 8
)

// Import converts a graph. It leaves the graph unchanged.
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

// chooseOutput returns the graph's only output, or else its only one of floats.
func chooseOutput(g *onnxfile.Graph) (string, error) {
	outputs := g.Outputs
	if len(outputs) > 1 {
		outputs = slices.DeleteFunc(slices.Clone(outputs), func(v onnxfile.Value) bool {
			return v.Type != 0 && !v.Type.IsFloat()
		})
	}
	if len(outputs) != 1 {
		return "", fmt.Errorf("the graph has %d outputs; export it with one, the logits or numbers",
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

// run applies a node's operator, and keeps the values of its outputs.
func (b *builder) run(n *onnxfile.Node) error {
	op := operators[qualifiedName(n)]
	if len(n.Inputs) < op.minInputs || len(n.Inputs) > max(op.maxInputs, op.minInputs) &&
		op.maxInputs != variadic {
		return malformed("it has %d inputs", len(n.Inputs))
	}
	c := &call{builder: b, Node: n, args: make([]value, max(len(n.Inputs), op.maxInputs))}
	for i, name := range n.Inputs {
		c.args[i] = b.values[name]
		if !c.args[i].present && (name != "" || i < op.minInputs || op.maxInputs == variadic) {
			return fmt.Errorf("it reads %.80q, which is text, a recurrent cell's state, or "+
				"missing in the file; export the model without it", name)
		}
		if (c.args[i].sequence != nil) != (n.Op == "SequenceAt" && i == 0) {
			return malformed("it takes a sequence for a tensor, or the reverse")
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

// finish removes a final sigmoid or softmax, and builds the network of the output.
func (b *builder) finish(out value) (Result, error) {
	if out.layer == nil {
		return Result{}, malformed("its output does not depend on its inputs")
	}
	if out.batchAxis > 0 && size(out.shape[:out.batchAxis]) > 1 {
		return Result{}, errors.New("the output's first axis must be the rows; transpose it")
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

// malformed is the error for a graph that breaks the rules of ONNX.
func malformed(format string, args ...any) error {
	return fmt.Errorf("the graph is not valid: "+format+"; export the model again", args...)
}
