package model

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/onnx"
	"choir.example/model/internal/onnxfile"
)

// reimportExported reads an ONNX graph that choir exported earlier, and returns it as a float32
// model. The architecture comes from the graph's metadata. The parameters come from the graph
// itself, so the user may have changed the weights. Any other change is an error, because the
// metadata would no longer describe the graph.
func (from ONNXSource) reimportExported(g *onnxfile.Graph) (*Model, error) {
	m, err := modelFromFile(g.Metadata[onnx.Description])
	if err != nil {
		return nil, fmt.Errorf("%w; export the model again", err)
	}
	if from.Schema != nil && (m.Schema == nil || m.Schema.Digest() != from.Schema.Digest()) {
		return nil, errors.New("choir exported this graph with a different schema; import it without " +
			"a schema")
	}
	m.Variant = VariantFloat32
	if m.Network.checkSupports(trainerFormatNeeds) == nil && m.Schema != nil {
		// This model was trained by an external trainer, and its graph takes the job's features as
		// input. Import the graph as it is, without comparing it to a new export.
		m.Network, m.Params, err = trainerFormat{m}.importGraph(g)
		return m, err
	}
	if m.Params, err = m.Network.compiled.ParamsIn(g); err == nil {
		err = m.checkExport(g)
	}
	if err != nil {
		return nil, fmt.Errorf("the graph was modified after choir exported it: %w; only the weights "+
			"may be changed, so export the model again", err)
	}
	return m, nil
}

// checkExport detects changes to the ONNX graph g other than to its weights. It exports the model
// again, and returns an error if the result differs from g.
func (m Model) checkExport(g *onnxfile.Graph) (err error) {
	rounded := func(name string) bool {
		t := g.Constants[strings.TrimSuffix(name, onnx.Scales)]
		return t != nil && t.Type == onnxfile.Int8 && !strings.Contains(name, "/")
	}
	if slices.ContainsFunc(m.Network.compiled.Tensors,
		func(t Tensor) bool { return rounded(t.Name) }) {
		if m.Quantised, err = Quantise(m.Network, m.Params); err != nil {
			return err
		}
		m.Params, m.Variant = nil, VariantInt8
	}
	file, err := m.ONNXWith(m.optionsOf(g))
	if err != nil {
		return err
	}
	want, err := onnxfile.Read(file, nil)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(want.Constants)) {
		a, b := g.Constants[name], want.Constants[name]
		// For int8 weights and their scales, compare only the type and shape. Exporting the model
		// again has requantised the weights, which may have changed the scales.
		if a == nil || a.Type != b.Type || !slices.Equal(a.Shape, b.Shape) ||
			!rounded(name) && !(slices.Equal(a.Ints, b.Ints) &&
				slices.EqualFunc(a.Floats, b.Floats, almostEqual)) {
			return fmt.Errorf("constant %s differs", name)
		}
	}
	return sameOperators(g, want)
}

// optionsOf returns the options with which the ONNX graph g was exported. It infers them from the
// graph's inputs.
func (m Model) optionsOf(g *onnxfile.Graph) ONNXOptions {
	floatForBoolean := func(c schemas.Column) bool {
		return c.Kind == schemas.Boolean && slices.ContainsFunc(g.Inputs, func(in onnxfile.Value) bool {
			return in.Name == c.Name && in.Type.IsFloat()
		})
	}
	return ONNXOptions{
		MissingBooleans: m.Schema != nil && slices.ContainsFunc(m.Schema.Columns, floatForBoolean)}
}

// almostEqual reports whether a and b are equal except for their last bits. Constants derived from
// statistics can differ that much between processors.
func almostEqual(a, b float32) bool {
	return a == b || a != a && b != b || math.Abs(float64(a-b)) <= 0x1p-22*math.Abs(float64(b))
}

func sameOperators(g, want *onnxfile.Graph) error {
	for i, n := range want.Nodes[:min(len(want.Nodes), len(g.Nodes))] {
		n.Name = g.Nodes[i].Name
		if !reflect.DeepEqual(n, g.Nodes[i]) {
			return fmt.Errorf("operator %s differs", n.Outputs[0])
		}
	}
	switch {
	case len(g.Nodes) != len(want.Nodes):
		return fmt.Errorf("the graph has %d operators; expected %d", len(g.Nodes), len(want.Nodes))
	case g.Opsets[""] != want.Opsets[""]:
		return fmt.Errorf("the graph has opset %d; expected %d", g.Opsets[""], want.Opsets[""])
	case !reflect.DeepEqual(g.Inputs, want.Inputs) || !reflect.DeepEqual(g.Outputs, want.Outputs):
		return errors.New("the graph's inputs or outputs differ from those that choir exported")
	}
	return nil
}
