package model

import (
	"fmt"

	"choir.example/model/internal/data"
)

// ONNX returns the model as an ONNX file that needs no other file. Its inputs are the schema's
// columns, without label and times, by name, with the shape [batch, 1]: numbers are float32, NaN if
// missing; categories are strings, empty if missing; booleans; ids are int64, 0 if missing. A
// sequence has the shape [batch, length], and so does a text, whose n-grams the caller has hashed.
//
// The graph computes features like Statistics.Features, but in float32, and it never rejects a
// value: a number outside its column's range becomes the nearest end of the range, and an unknown
// category or id counts as missing, as on nodes unless the model says otherwise. The outputs are
// "output", the same as Predictor's, and for a classifier "probability": that of the positive
// label, with the shape [batch], or of each class. A numeric label has "value", in its own unit.
// The metadata property "choir" is that of Encode.
//
// The graph of a model of images, or without a schema, is that of its Network. Pixels are shares of
// their range.
func (m *Model) ONNX() ([]byte, error) {
	switch {
	case m.External != nil:
		return m.externalONNX()
	case (m.Schema == nil || m.Schema.Image != nil) && m.Quantised != nil:
		return m.Network.ONNXInt8(m.Quantised)
	case m.Schema == nil || m.Schema.Image != nil:
		return m.Network.ONNX(m.Params)
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("export model %s to ONNX: %w", m.Name, err)
	}
	meta, err := m.metadata()
	if err != nil {
		return nil, fmt.Errorf("export model %s to ONNX: %w", m.Name, err)
	}
	g := &onnxGraph{names: map[string]bool{}, int8: m.Quantised != nil, layer: "features"}
	g.predict(m, g.features(m.Schema, m.Statistics))
	file, err := g.file("network", onnxProperty("choir", meta))
	if err != nil {
		return nil, fmt.Errorf("export model %s to ONNX: %w", m.Name, err)
	}
	return file, nil
}

// predict adds the network and its outputs.
func (g *onnxGraph) predict(m *Model, input string) {
	output, probability := g.unique("output"), g.unique("probability")
	out := g.network(m.Network, m.onnxWeights(), onnxValue{name: input, shape: m.Network.spec.Input},
		output)
	g.layer = probability
	if m.Schema.LabelColumn().Kind == data.Numeric {
		g.value(m, out.name)
		return
	}
	switch m.Network.spec.Loss {
	case "logistic":
		g.output(probability, g.unary("Sigmoid", g.reshape(out.name)))
	case "softmax":
		g.operators = append(g.operators, onnxOperator("Softmax", "", []string{out.name},
			[]string{probability}, []onnxAttribute{intAttribute("axis", -1)}))
		g.outputs = append(g.outputs, onnxInfo(probability, onnxFloat, out.shape))
	}
}

// value adds the output "value", the label in its own unit, and "window" if the model has one.
func (g *onnxGraph) value(m *Model, output string) {
	c, value, window := m.Schema.LabelColumn(), g.unique("value"), g.unique("window")
	shift, scale := m.Statistics.TargetScale()
	x := g.binary("Add", g.binary("Mul", output, g.scalar(float32(scale))), g.scalar(float32(shift)))
	if c.LongTail {
		x = g.binary("Sub", g.unary("Exp", x), g.scalar(1))
	}
	x = g.binary("Min", g.binary("Max", x, g.scalar(float32(c.Min))), g.scalar(float32(c.Max)))
	g.output(value, g.reshape(g.gather(x, g.ints(0), 1)))
	if m.Network.HasWindow() {
		a, b := g.gather(x, g.ints(1), 1), g.gather(x, g.ints(2), 1)
		ends := []string{g.binary("Min", a, b), g.binary("Max", a, b)}
		g.output(window, g.op("Concat", ends, intAttribute("axis", 1)), 2)
	}
}

// output makes a value an output of the graph.
func (g *onnxGraph) output(name, x string, shape ...int) {
	g.operators = append(g.operators, onnxOperator("Identity", "", []string{x}, []string{name}, nil))
	g.outputs = append(g.outputs, onnxInfo(name, onnxFloat, shape))
}

func (m *Model) onnxWeights() []onnxWeight {
	if m.Quantised != nil {
		return m.Network.onnxInt8s(m.Quantised)
	}
	return m.Network.onnxFloats(m.Params)
}

// features adds inputs for the columns, and operators that turn them into a row of features.
func (g *onnxGraph) features(s *data.Schema, t *data.Statistics) string {
	for i := range s.Columns {
		g.names[s.Columns[i].Name] = true
	}
	var parts []string
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name == s.Label || !c.Feature() {
			continue
		}
		kind, width, part := onnxFloat, 1, ""
		switch c.Kind {
		case data.Numeric:
			part = g.numeric(c, t, i)
		case data.Category:
			kind, part = onnxString, g.category(c)
		case data.Boolean:
			kind, part = onnxBool, g.float(c.Name)
		default: // ids
			kind, width, part = onnxInt64, max(c.Length, 1), g.float(g.known(c))
		}
		g.inputs = append(g.inputs, onnxInfo(c.Name, kind, []int{width}))
		parts = append(parts, part)
	}
	return g.op("Concat", parts, intAttribute("axis", 1))
}

// float converts a value to float32s.
func (g *onnxGraph) float(x string) string {
	return g.op("Cast", []string{x}, intAttribute("to", int(onnxFloat)))
}

// numeric standardises a column of numbers. A missing number becomes the mean, which is 0.
func (g *onnxGraph) numeric(c *data.Column, t *data.Statistics, i int) string {
	shift, scale := t.Standardisation(i)
	x := g.binary("Min", g.binary("Max", c.Name, g.scalar(float32(c.Min))), g.scalar(float32(c.Max)))
	if c.LongTail {
		x = g.unary("Log", g.binary("Add", x, g.scalar(1)))
	}
	x = g.binary("Mul", g.binary("Sub", x, g.scalar(float32(shift))), g.scalar(float32(scale)))
	return g.op("Where", []string{g.unary("IsNaN", c.Name), g.scalar(0), x})
}

// known replaces the unknown ids of a column by 0, a missing id. In a sequence the known ids move
// to the end.
func (g *onnxGraph) known(c *data.Column) string {
	low := int(c.Min)
	switch {
	case c.Kind == data.Sequence:
		low = 1
	case c.Kind == data.Text || low == 0:
		// hashed ids are all known; if ids begin with 0, 0 cannot stand for a missing one
		return c.Name
	}
	known := g.binary("And", g.binary("Greater", c.Name, g.ints(low-1)),
		g.binary("Less", c.Name, g.ints(int(c.Max)+1)))
	ids := g.op("Where", []string{known, c.Name, g.ints(0)})
	if c.Kind != data.Sequence || c.Length == 1 {
		return ids
	}
	places := make([]int, 2*c.Length)
	for i := range places {
		places[i] = i
	}
	order := g.op("Where", []string{known, g.ints(places[c.Length:]...), g.ints(places[:c.Length]...)})
	sorted := []string{g.inner("topk"), g.inner("places")}
	g.operators = append(g.operators,
		onnxOperator("TopK", "", []string{order, g.ints(c.Length)}, sorted,
			[]onnxAttribute{intAttribute("axis", 1), intAttribute("largest", 0), intAttribute("sorted", 1)}))
	return g.op("GatherElements", []string{ids, sorted[1]}, intAttribute("axis", 1))
}

// category returns a one at the place of the text among the categories, and zeros for any other
// text.
func (g *onnxGraph) category(c *data.Column) string {
	g.ml = true
	hot := g.inner("onehot")
	g.operators = append(g.operators,
		onnxOperator("OneHotEncoder", "ai.onnx.ml", []string{c.Name}, []string{hot},
			[]onnxAttribute{textsAttribute("cats_strings", c.Categories), intAttribute("zeros", 1)}))
	g.types = append(g.types, onnxInfo(hot, onnxFloat, []int{1, len(c.Categories)}))
	return g.reshape(hot, len(c.Categories))
}
