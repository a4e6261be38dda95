package model

import (
	"cmp"
	"fmt"

	"choir.example/internal/data/schemas"
)

// ONNX exports the model as a self-contained ONNX file. The graph has one named input for each
// column of the schema, except the label and time columns. Each input has the shape [batch, 1] and
// a type that depends on the column:
//
//   - numeric: float32, NaN if missing
//   - category: string, empty if missing
//   - boolean: bool
//   - id: int64, 0 if missing
//
// Sequence and text inputs have the shape [batch, length]. The caller must hash a text's n-grams.
//
// The graph computes features like Statistics.Features, but in float32, and never rejects a value.
// A number outside its column's range is clamped to the range, and an unknown category or id is
// treated as missing. Nodes do the same unless Model.Unseen is set.
//
// The output named "output" matches Predictor's. A classifier also has "probability", which holds
// the probability of the positive label (shape [batch]) or of each class. A model with a numeric
// label also has "value", in the label's unit. The metadata property "choir" is the same as in
// Encode.
//
// For an image model or a model without a schema, the graph is that of the bare Network plus this
// property. The caller must scale pixel values to [0, 1].
func (m *Model) ONNX() ([]byte, error) { return m.ONNXWith(ONNXOptions{}) }

// ONNXOptions configures the inputs of an exported graph.
type ONNXOptions struct {
	// MissingBooleans exports each optional boolean column as a float32 input, which is 1, 0, or
	// NaN for a missing value.
	MissingBooleans bool
}

// ONNXWith is like ONNX but accepts options.
func (m *Model) ONNXWith(o ONNXOptions) ([]byte, error) {
	if err := schemas.WithoutEncoder(m.Schema, "an ONNX file"); err != nil {
		return nil, err
	}
	return m.format().onnx(o)
}

// ONNX returns the network with these parameters as an ONNX file.
func (n *Network) ONNX(params []float32) ([]byte, error) { return n.onnx(params, nil) }

// ONNXInt8 returns the network with quantised tensors as an ONNX file.
func (n *Network) ONNXInt8(tensors []Int8Tensor) ([]byte, error) {
	return n.onnx(nil, append([]Int8Tensor{}, tensors...))
}

func (n *Network) onnx(params []float32, tensors []Int8Tensor) (file []byte, err error) {
	e, err := n.compiled.Export(params, tensors)
	if err == nil {
		file, err = e.Network("")
	}
	if err != nil {
		return nil, fmt.Errorf("export to ONNX: %w", err)
	}
	return file, nil
}

func (m nativeFormat) onnx(o ONNXOptions) ([]byte, error) {
	check := m.check
	if m.Schema == nil {
		check = m.checkParameters
	}
	if err := check(); err != nil {
		return nil, fmt.Errorf("export model %s to ONNX: %w", m.Name, err)
	}
	description, err := m.description()
	e, unable := m.Network.compiled.Export(m.Params, m.Quantised)
	if err := cmp.Or(err, unable); err != nil {
		return nil, fmt.Errorf("export model %s to ONNX: %w", m.Name, err)
	}
	if m.Schema == nil || m.Schema.Image != nil {
		return e.Network(description)
	}
	e.MissingBooleans = o.MissingBooleans
	return e.Columns(m.Schema, m.Statistics, description)
}
