// Package onnx exports models as ONNX files (opset 13, IR version 8) for onnxruntime and other
// runtimes. Export writes the file, and each model family adds the operators for its layers to a
// Graph.
//
// A network's graph has one input named "input" and one output named "output". Both have a dynamic
// batch axis followed by the network's own shape: height × width × channels for images, and time ×
// features for sequences. An input that only embeddings read is int64, as in files from other
// exporters; all other inputs are float32. The output is the same as a Predictor's: logits, scores
// or real numbers.
//
// An int8 network keeps its int8 weights, followed by a DequantizeLinear with one scale per output.
// Wherever a Predictor quantises a row to int8, the graph does the same, using QuantizeLinear and
// DequantizeLinear with a scale computed from the row. Comments in the code note any differences.
// Runtimes still compute the products in float32, so an int8 file is smaller but not faster.
package onnx

import (
	"encoding/binary"
	"fmt"
	"strings"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
)

// Graph builds an ONNX graph one operator at a time. Every value in the graph has a unique name.
type Graph struct {
	Operators, initializers, inputs, outputs []message
	// types declares the types of intermediate values that runtimes cannot infer.
	types    []message
	metadata []message // metadata properties; see StoreInMetadata

	names        map[string]bool
	ml           bool   // whether the graph uses an ai.onnx.ml operator
	Quantised    bool   // whether the weights and their layers' inputs are quantised to int8
	Layer        string // name of the current layer, used as a prefix for operator names
	Kind         string // kind of the current layer
	LayerWeights []Weight
}

// Value is a layer's output in a graph.
type Value struct {
	Name  string
	Shape []int // shape of one example, as the choir layer outputs it
	// ChannelsFirst is true if the graph stores the last axis of Shape directly after the batch
	// axis, as ONNX image operators require.
	ChannelsFirst bool
	IDs           bool // whether the elements are int64 ids rather than float32
}

// uniqueName reserves and returns name, with a numeric suffix if name is already taken.
func (g *Graph) uniqueName(name string) string {
	free := name
	for i := 2; g.names[free]; i++ {
		free = fmt.Sprintf("%s_%d", name, i)
	}
	g.names[free] = true
	return free
}

// TempName returns a unique name for an intermediate value of the current layer.
func (g *Graph) TempName(what string) string {
	return g.uniqueName(g.Layer + "/" + strings.ToLower(what))
}

// Op adds an operator with one output, and returns the name of that output.
func (g *Graph) Op(kind string, in []string, attributes ...Attribute) string {
	out := g.TempName(kind)
	g.Operators = append(g.Operators, Operator(kind, "", in, []string{out}, attributes))
	return out
}

// Unary adds an operator with one input, and Binary adds one with two inputs. The operators have no
// attributes.
func (g *Graph) Unary(kind, x string) string     { return g.Op(kind, []string{x}) }
func (g *Graph) Binary(kind, x, y string) string { return g.Op(kind, []string{x, y}) }

// Constant adds a constant tensor whose little-endian elements are in raw, and returns its name.
func (g *Graph) Constant(name string, kind Type, shape []int, raw []byte) string {
	g.initializers = append(g.initializers, tensor(name, kind, shape, raw))
	return name
}

// Ints adds a constant vector, such as a shape or axes.
func (g *Graph) Ints(v ...int) string {
	var raw []byte
	for _, x := range v {
		raw = binary.LittleEndian.AppendUint64(raw, uint64(x))
	}
	return g.Constant(g.TempName("ints"), Int64, []int{len(v)}, raw)
}

// Scalar adds a scalar float32 constant.
func (g *Graph) Scalar(v float32) string {
	return g.Constant(g.TempName("scalar"), Float, nil, raw.Bytes([]float32{v}))
}

// Floats adds a constant with the given shape.
func (g *Graph) Floats(what string, shape []int, v []float32) string {
	return g.Constant(g.TempName(what), Float, shape, raw.Bytes(v))
}

// Reshape gives each example in x the new shape. The batch axis is preserved.
func (g *Graph) Reshape(x string, shape ...int) string {
	return g.Binary("Reshape", x, g.Ints(append([]int{-1}, shape...)...))
}

func (g *Graph) Transpose(x string, axes ...int) string {
	return g.Op("Transpose", []string{x}, IntsAttribute("perm", axes...))
}

// ToChannelsFirst returns the name of v in channels × height × width order, converting it if
// necessary.
func (g *Graph) ToChannelsFirst(v Value) string {
	switch {
	case v.ChannelsFirst:
		return v.Name
	case v.Shape[2] == 1: // with one channel, both layouts have the same memory order
		return g.Reshape(v.Name, 1, v.Shape[0], v.Shape[1])
	}
	return g.Transpose(v.Name, 0, 3, 1, 2)
}

// ToChannelsLast returns the name of v in choir's channels-last order, converting it if necessary.
func (g *Graph) ToChannelsLast(v Value) string {
	switch {
	case !v.ChannelsFirst:
		return v.Name
	case v.Shape[0] == 1 && v.Shape[1] == 1:
		return g.Reshape(v.Name, v.Shape...)
	}
	return g.Transpose(v.Name, 0, 2, 3, 1)
}

// onnxActivations maps activations to operators.
var onnxActivations = map[kernel.Activation]string{kernel.ReLU: "Relu", kernel.Sigmoid: "Sigmoid",
	kernel.Tanh: "Tanh"}

func (g *Graph) Activate(x string, act kernel.Activation) string {
	switch act {
	case kernel.Identity:
		return x
	case kernel.ReLU6:
		return g.Op("Clip", []string{x, g.Scalar(0), g.Scalar(6)})
	case kernel.HardSigmoid:
		return g.Op("HardSigmoid", []string{x}, FloatAttribute("alpha", 1.0/6),
			FloatAttribute("beta", .5))
	}
	return g.Unary(onnxActivations[act], x)
}

// QuantisedRows reshapes x into rows of length `width`. It then quantises and dequantises each row
// with the row's own scale. This reproduces the rounding that int8 layers apply to their inputs.
func (g *Graph) QuantisedRows(x string, width int) string {
	rows := g.Reshape(x, width)
	top := g.Op("ReduceMax", []string{g.Unary("Abs", rows)}, IntsAttribute("axes", 1),
		IntAttribute("keepdims", 0))
	// The lower bound on the scale avoids division by zero for an all-zero row.
	scale := g.Binary("Max", g.Binary("Div", top, g.Scalar(127)), g.Scalar(0x1p-126))
	zero := g.Op("ConstantOfShape", []string{g.Unary("Shape", scale)},
		tensorAttribute("value", tensor("", Int8, []int{1}, []byte{0})))
	axis := IntAttribute("axis", 0)
	q := g.Op("QuantizeLinear", []string{rows, scale, zero}, axis)
	return g.Op("DequantizeLinear", []string{q, scale, zero}, axis)
}

// FakeQuantise simulates the rounding that an int8 layer applies to its input. It quantises and
// dequantises each row of x, and keeps the shape of x. If the model is not int8, it returns x
// unchanged.
func (g *Graph) FakeQuantise(x string, width int) string {
	if !g.Quantised {
		return x
	}
	return g.Binary("Reshape", g.QuantisedRows(x, width), g.Unary("Shape", x))
}

// file returns the graph as an encoded ModelProto.
func (g *Graph) file(description string) ([]byte, error) {
	var graph, m message
	size := 0
	for _, t := range g.initializers {
		size += len(t)
	}
	if size > maxONNX {
		return nil, fmt.Errorf("the model's parameters take %d bytes, but an ONNX file can hold at "+
			"most 2^31", size)
	}
	graph = make(message, 0, size+1<<16)
	graph.repeated(1, g.Operators)
	graph.text(2, "network")
	graph.repeated(5, g.initializers)
	graph.repeated(11, g.inputs)
	graph.repeated(12, g.outputs)
	graph.repeated(13, g.types)
	m = make(message, 0, len(graph)+1<<12)
	m.integer(1, 8) // field 1 is the version of the ONNX file format (IR version)
	m.text(2, "choir")
	m.bytes(7, graph)
	m.bytes(8, opsetImport("", 13))
	if g.ml {
		m.bytes(8, opsetImport("ai.onnx.ml", 2))
	}
	if description != "" {
		m.repeated(14, append([]message{property(Description, description)}, g.metadata...))
	}
	return m, nil
}

// maxONNX limits the size of the parameters, so that a file stays below the protobuf limit of 2^31
// bytes.
const maxONNX = 1<<31 - 1<<24

// AlignLayouts prepares the inputs of an elementwise operator by converting them to a common axis
// order. That order is channels-first if any input is channels-first. It returns the names of the
// converted inputs, and a Value with the shape and axis order of the operator's result.
func (g *Graph) AlignLayouts(in []Value) (names []string, like Value) {
	order := g.ToChannelsLast
	for _, v := range in {
		if v.ChannelsFirst {
			order = g.ToChannelsFirst
			like.ChannelsFirst = true
		}
	}
	for _, v := range in {
		names = append(names, order(v))
	}
	like.Shape = in[0].Shape
	return names, like
}

// output exposes x as a graph output with the given name and shape.
func (g *Graph) output(name, x string, shape ...int) {
	g.Operators = append(g.Operators, Operator("Identity", "", []string{x}, []string{name}, nil))
	g.outputs = append(g.outputs, valueInfo(name, Float, shape))
}

// CastFloat converts a value to float32s.
func (g *Graph) CastFloat(x string) string {
	return g.Op("Cast", []string{x}, IntAttribute("to", int(Float)))
}

// If an id is outside its embedding table, an exported ONNX graph fails with an error, whereas
// choir's Predictor uses zeros. Negative ids count from the end of the table, as in ONNX's Gather
// operator: -1 is the last row.

// CastIDs converts v to int64, unless it already holds int64 ids.
func (g *Graph) CastIDs(v Value) string {
	if v.IDs {
		return v.Name
	}
	return g.Op("Cast", []string{v.Name}, IntAttribute("to", int(Int64)))
}

// Gather selects the elements at the given indices along an axis.
func (g *Graph) Gather(from, indices string, axis int) string {
	return g.Op("Gather", []string{from, indices}, IntAttribute("axis", axis))
}

// Split splits the last axis of x into two parts of lengths left and right.
func (g *Graph) Split(x string, left, right int) (string, string) {
	out := []string{g.TempName("left"), g.TempName("right")}
	in := []string{x, g.Ints(left, right)}
	g.Operators = append(g.Operators,
		Operator("Split", "", in, out, []Attribute{IntAttribute("axis", -1)}))
	return out[0], out[1]
}
