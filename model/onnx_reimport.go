//go:build !js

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

// reimportExported returns the float32 model behind a graph that Model.ONNX has written. The
// metadata describe it, and the graph has its parameters, which may have changed. Any other change
// is an error, because the metadata would no longer say what the graph computes.
func (from ONNXSource) reimportExported(g *onnxfile.Graph) (*Model, error) {
	m, err := modelFromFile(g.Metadata[onnx.Description])
	if err != nil {
		return nil, fmt.Errorf("%w; export the model again", err)
	}
	if from.Schema != nil && (m.Schema == nil || m.Schema.Digest() != from.Schema.Digest()) {
		return nil, errors.New("choir exported the graph for another schema; leave the schema out")
	}
	m.Variant = VariantFloat32
	if m.Network.checkSupports(trainerFormatNeeds) == nil && m.Schema != nil {
		// A trainer's graph is imported as it stands, for its job's features.
		m.Network, m.Params, err = trainerFormat{m}.importGraph(g)
		return m, err
	}
	if m.Params, err = m.Network.compiled.ParamsIn(g); err == nil {
		err = m.checkExport(g)
	}
	if err != nil {
		return nil, fmt.Errorf("the graph is not as choir exported it: %w; only its weights may "+
			"change, so export the model again", err)
	}
	return m, nil
}

// checkExport exports the model again, and compares the graphs.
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
		// Rounding again may choose other scales.
		if a == nil || a.Type != b.Type || !slices.Equal(a.Shape, b.Shape) ||
			!rounded(name) && !(slices.Equal(a.Ints, b.Ints) &&
				slices.EqualFunc(a.Floats, b.Floats, almostEqual)) {
			return fmt.Errorf("constant %s differs", name)
		}
	}
	return sameOperators(g, want)
}

// optionsOf returns the options with which the model was exported as g.
func (m Model) optionsOf(g *onnxfile.Graph) ONNXOptions {
	floatForBoolean := func(c schemas.Column) bool {
		return c.Kind == schemas.Boolean && slices.ContainsFunc(g.Inputs, func(in onnxfile.Value) bool {
			return in.Name == c.Name && in.Type.IsFloat()
		})
	}
	return ONNXOptions{
		MissingBooleans: m.Schema != nil && slices.ContainsFunc(m.Schema.Columns, floatForBoolean)}
}

// almostEqual allows for the last bits, in which constants that follow from statistics may differ
// between processors.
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
		return fmt.Errorf("it has %d operators, want %d", len(g.Nodes), len(want.Nodes))
	case g.Opsets[""] != want.Opsets[""]:
		return fmt.Errorf("it has opset %d, want %d", g.Opsets[""], want.Opsets[""])
	case !reflect.DeepEqual(g.Inputs, want.Inputs) || !reflect.DeepEqual(g.Outputs, want.Outputs):
		return errors.New("its inputs or outputs differ")
	}
	return nil
}
