package onnx

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
)

// Export describes a model to be written as an ONNX file.
type Export struct {
	Input     []int  // shape of an example
	IDs       bool   // whether all inputs are ids
	Loss      string // the model's loss, which determines the meaning of the outputs
	Quantised bool
	// MissingBooleans makes the input of each optional boolean column a float, with NaN for a
	// missing value.
	MissingBooleans bool
	// Layers adds the model's operators to a graph, and returns the outputs.
	Layers func(g *Graph, input Value) Value
}

// Network returns an ONNX file whose graph has one input and one output. If the given description
// is not empty, it is stored in the metadata property "choir".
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

// Columns returns an ONNX file whose graph reads a schema's raw columns. The graph returns the
// model's raw output, plus either class probabilities or a value in the label's unit. The given
// description is stored in the metadata property "choir".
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

// add adds the model's layers to g, and exposes their result as the named graph output. It returns
// the shape of that output.
func (e Export) add(g *Graph, input Value, output string) []int {
	last := e.Layers(g, input)
	g.output(output, g.ToChannelsLast(last), last.Shape...)
	return last.Shape
}

// dtypeNumbers maps each safetensors dtype to its ONNX type number.
var dtypeNumbers = map[string]Type{"F64": 11, "F32": 1, "F16": 10, "BF16": 16,
	"I64": 7, "I32": 6, "I16": 5, "I8": 3, "U8": 2, "BOOL": 9}

// FillInitializers returns a copy of an ONNX file with the given tensors added as initialisers. It
// is meant for third-party files whose graph declares its weights as inputs.
func FillInitializers(file []byte, all []safetensors.Tensor) []byte {
	// Append the tensors as a second graph field. Protobuf readers merge it into the file's
	// existing graph, where the tensors become the values of the inputs with the same names.
	var graph message
	for _, t := range all {
		graph.repeated(5, []message{tensor(t.Name, dtypeNumbers[t.DType], t.Shape, t.Body)})
	}
	filled := message(slices.Clone(file))
	filled.repeated(7, []message{graph})
	return filled
}

// AppendDescription appends a description to an ONNX file, as the metadata property named "choir".
func AppendDescription(file []byte, description string) []byte {
	m := message(file)
	m.bytes(14, property(Description, description))
	return m
}
