package model

import (
	"cmp"
	"fmt"

	"choir.example/internal/data/schemas"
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
// The graph of a model of images, or without a schema, is that of its Network with that property.
// Pixels are shares of their range.
func (m *Model) ONNX() ([]byte, error) { return m.ONNXWith(ONNXOptions{}) }

// ONNXOptions change the inputs of an exported graph.
type ONNXOptions struct {
	// MissingBooleans makes each boolean column that is not required a float32: 1, 0, or NaN if it
	// is missing.
	MissingBooleans bool
}

// ONNXWith is ONNX with options.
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
