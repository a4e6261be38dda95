package onnx

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
)

// Export is a model on its way into a file.
type Export struct {
	Input     []int  // shape of an example
	IDs       bool   // whether all of it are ids
	Loss      string // says what the outputs mean
	Quantised bool
	// MissingBooleans makes each boolean that is not required a float, with NaN for a missing value.
	MissingBooleans bool
	// Layers adds the model's operators to a graph, and returns the outputs.
	Layers func(g *Graph, input Value) Value
}

// Network returns the file of a graph with one input and one output. description becomes the
// metadata property "choir", unless it is empty.
func (e Export) Network(description string) ([]byte, error) {
	g := &Graph{names: map[string]bool{}, Quantised: e.Quantised, Layer: "input"}
	input, kind := Value{Name: g.uniqueName("input"), Shape: e.Input, IDs: e.IDs}, Float
	if input.IDs {
		kind = Int64
	}
	g.inputs = append(g.inputs, valueInfo(input.Name, kind, input.Shape))
	e.add(g, input, g.uniqueName("output"))
	return g.file(description)
}

// Columns returns the file of a graph that reads a schema's columns, and answers in the label's
// terms. description becomes the metadata property "choir".
func (e Export) Columns(
	s *schemas.Schema, t *schemas.Statistics, description string,
) ([]byte, error) {
	g := &Graph{names: map[string]bool{}, Quantised: e.Quantised, Layer: "features"}
	input := Value{Name: g.features(s, t, e.MissingBooleans), Shape: e.Input}
	output, probability := g.uniqueName("output"), g.uniqueName("probability")
	shape := e.add(g, input, output)
	switch g.Layer = probability; {
	case s.LabelColumn().Kind == schemas.Numeric:
		g.addValueOutput(s, t, e.Loss, output)
	case e.Loss == "logistic":
		g.output(probability, g.Unary("Sigmoid", g.Reshape(output)))
	case e.Loss == "softmax":
		g.Operators = append(g.Operators, Operator("Softmax", "", []string{output},
			[]string{probability}, []Attribute{IntAttribute("axis", -1)}))
		g.outputs = append(g.outputs, valueInfo(probability, Float, shape))
	}
	return g.file(description)
}

// add adds the layers, and makes their value an output of the graph. It returns its shape.
func (e Export) add(g *Graph, input Value, output string) []int {
	last := e.Layers(g, input)
	g.output(output, g.ToChannelsLast(last), last.Shape...)
	return last.Shape
}

// dtypeNumbers has ONNX's number for each type of safetensors.
var dtypeNumbers = map[string]Type{"F64": 11, "F32": 1, "F16": 10, "BF16": 16,
	"I64": 7, "I32": 6, "I16": 5, "I8": 3, "U8": 2, "BOOL": 9}

// FillInitializers returns another program's file, whose graph has tensors as inputs, with their
// values.
func FillInitializers(file []byte, all []safetensors.Tensor) []byte {
	// Readers merge a second graph into the first, where initialisers give inputs their values.
	var graph message
	for _, t := range all {
		graph.repeated(5, []message{tensor(t.Name, dtypeNumbers[t.DType], t.Shape, t.Body)})
	}
	filled := message(slices.Clone(file))
	filled.repeated(7, []message{graph})
	return filled
}

// AppendDescription appends the metadata property "choir" to a file.
func AppendDescription(file []byte, description string) []byte {
	m := message(file)
	m.bytes(14, property(Description, description))
	return m
}
