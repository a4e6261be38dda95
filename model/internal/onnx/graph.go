// Package onnx writes files for onnxruntime and many other programs: graphs of operators, here of
// opset 13, IR version 8. A family adds a few operators for each of its layers.
//
// The graph has the input "input" and the output "output" with the network's shapes (images height
// × width × channels, sequences time × features) and any number of examples. An input that only
// embeddings read is int64, as in files by other exporters; everything else is float32. The output
// is the same as Predictor's: logits, scores or real numbers.
//
// An int8 network keeps its int8 weights, with a DequantizeLinear for the scales of the outputs.
// Where a Predictor rounds a row to int8, the graph does the same (QuantizeLinear and
// DequantizeLinear with a scale computed from the row). Differences are noted where they occur.
// Runtimes compute the products between them in float32, so such a file is smaller, but not faster.
package onnx

import (
	"encoding/binary"
	"fmt"
	"strings"

	"choir.example/internal/encoding/raw"
	"choir.example/model/kernel"
)

// Graph is an ONNX graph that grows operator by operator. Values have names, each once.
type Graph struct {
	Operators, initializers, inputs, outputs []message
	// of inner values whose types readers cannot infer
	types    []message
	metadata []message // metadata; see StoreInMetadata

	names        map[string]bool
	ml           bool   // whether an operator of ai.onnx.ml is used
	Quantised    bool   // whether weights are int8, and the values they are multiplied with rounded
	Layer        string // name of the present layer, the prefix of its operators' names
	Kind         string // kind of that layer
	LayerWeights []Weight
}

// Value is a layer's output in a graph.
type Value struct {
	Name  string
	Shape []int // of an example, as the layer returns it
	// ChannelsFirst says that the graph has the last axis right after the batch, as ONNX's image
	// operators need it.
	ChannelsFirst bool
	IDs           bool // int64s, not float32s
}

// uniqueName returns the name, with a number if it is taken.
func (g *Graph) uniqueName(name string) string {
	free := name
	for i := 2; g.names[free]; i++ {
		free = fmt.Sprintf("%s_%d", name, i)
	}
	g.names[free] = true
	return free
}

// TempName returns a name for a value inside of the layer.
func (g *Graph) TempName(what string) string {
	return g.uniqueName(g.Layer + "/" + strings.ToLower(what))
}

// Op adds an operator with one output, and returns its name.
func (g *Graph) Op(kind string, in []string, attributes ...Attribute) string {
	out := g.TempName(kind)
	g.Operators = append(g.Operators, Operator(kind, "", in, []string{out}, attributes))
	return out
}

// Unary and binary add operators with one and two inputs and no attributes.
func (g *Graph) Unary(kind, x string) string     { return g.Op(kind, []string{x}) }
func (g *Graph) Binary(kind, x, y string) string { return g.Op(kind, []string{x, y}) }

// Constant adds a constant.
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

// Scalar adds a constant without axes.
func (g *Graph) Scalar(v float32) string {
	return g.Constant(g.TempName("scalar"), Float, nil, raw.Bytes([]float32{v}))
}

// Floats adds a constant with the given shape.
func (g *Graph) Floats(what string, shape []int, v []float32) string {
	return g.Constant(g.TempName(what), Float, shape, raw.Bytes(v))
}

// Reshape changes the shape of a value's examples; the batch axis stays.
func (g *Graph) Reshape(x string, shape ...int) string {
	return g.Binary("Reshape", x, g.Ints(append([]int{-1}, shape...)...))
}

func (g *Graph) Transpose(x string, axes ...int) string {
	return g.Op("Transpose", []string{x}, IntsAttribute("perm", axes...))
}

// ToChannelsFirst returns the value with channels before height and width.
func (g *Graph) ToChannelsFirst(v Value) string {
	switch {
	case v.ChannelsFirst:
		return v.Name
	case v.Shape[2] == 1: // the same order in memory
		return g.Reshape(v.Name, 1, v.Shape[0], v.Shape[1])
	}
	return g.Transpose(v.Name, 0, 3, 1, 2)
}

// ToChannelsLast returns the value with channels last, the order of our memory.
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

// QuantisedRows returns a value as rows of width values, rounded like the inputs of int8 layers: to
// int8, with a scale computed from each row.
func (g *Graph) QuantisedRows(x string, width int) string {
	rows := g.Reshape(x, width)
	top := g.Op("ReduceMax", []string{g.Unary("Abs", rows)}, IntsAttribute("axes", 1),
		IntAttribute("keepdims", 0))
	// so that a row of zeros does not divide by zero
	scale := g.Binary("Max", g.Binary("Div", top, g.Scalar(127)), g.Scalar(0x1p-126))
	zero := g.Op("ConstantOfShape", []string{g.Unary("Shape", scale)},
		tensorAttribute("value", tensor("", Int8, []int{1}, []byte{0})))
	axis := IntAttribute("axis", 0)
	q := g.Op("QuantizeLinear", []string{rows, scale, zero}, axis)
	return g.Op("DequantizeLinear", []string{q, scale, zero}, axis)
}

// FakeQuantise returns a value with its rows rounded if the model is int8, and otherwise the value
// itself.
func (g *Graph) FakeQuantise(x string, width int) string {
	if !g.Quantised {
		return x
	}
	return g.Binary("Reshape", g.QuantisedRows(x, width), g.Unary("Shape", x))
}

// file returns the graph as a ModelProto.
func (g *Graph) file(description string) ([]byte, error) {
	var graph, m message
	size := 0
	for _, t := range g.initializers {
		size += len(t)
	}
	if size > maxONNX {
		return nil, fmt.Errorf("its parameters take %d bytes, and an ONNX file holds at most 2^31", size)
	}
	graph = make(message, 0, size+1<<16)
	graph.repeated(1, g.Operators)
	graph.text(2, "network")
	graph.repeated(5, g.initializers)
	graph.repeated(11, g.inputs)
	graph.repeated(12, g.outputs)
	graph.repeated(13, g.types)
	m = make(message, 0, len(graph)+1<<12)
	m.integer(1, 8) // IR version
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

// maxONNX keeps a file below 2^31 bytes, the most that readers of protocol buffers accept.
const maxONNX = 1<<31 - 1<<24

// AlignLayouts returns the names of values with the same order of axes: channels first if any value
// has this order. like describes a value made from them.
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

// output makes a value an output of the graph.
func (g *Graph) output(name, x string, shape ...int) {
	g.Operators = append(g.Operators, Operator("Identity", "", []string{x}, []string{name}, nil))
	g.outputs = append(g.outputs, valueInfo(name, Float, shape))
}

// CastFloat converts a value to float32s.
func (g *Graph) CastFloat(x string) string {
	return g.Op("Cast", []string{x}, IntAttribute("to", int(Float)))
}

// A graph stops with an error if an id is not in its table, while a Predictor reads zeros. But -1
// means the last row and -2 the one before it, as in ONNX's Gather.

// CastIDs returns a value of ids as int64.
func (g *Graph) CastIDs(v Value) string {
	if v.IDs {
		return v.Name
	}
	return g.Op("Cast", []string{v.Name}, IntAttribute("to", int(Int64)))
}

// Gather picks elements along an axis.
func (g *Graph) Gather(from, indices string, axis int) string {
	return g.Op("Gather", []string{from, indices}, IntAttribute("axis", axis))
}

// Split cuts the last axis in two.
func (g *Graph) Split(x string, left, right int) (string, string) {
	out := []string{g.TempName("left"), g.TempName("right")}
	in := []string{x, g.Ints(left, right)}
	g.Operators = append(g.Operators,
		Operator("Split", "", in, out, []Attribute{IntAttribute("axis", -1)}))
	return out[0], out[1]
}
