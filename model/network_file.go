package model

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// EncodeNetwork encodes an architecture and its parameters as a safetensors file. The file has the
// same format as Model.Encode writes for a model without a schema. The encoding is deterministic.
// It returns an error if a parameter is not finite.
func EncodeNetwork(network *Network, params []float32) ([]byte, error) {
	return (&Model{Network: network, Params: params}).Encode()
}

// EncodeInt8Network is like EncodeNetwork for quantised tensors.
func EncodeInt8Network(network *Network, tensors []Int8Tensor) ([]byte, error) {
	return (&Model{Network: network, Quantised: tensors}).Encode()
}

// EncodeTrained encodes a model that was trained locally, outside a federation. schema and stats
// are nil if the training data has no schema. The file omits a schema that does not describe the
// network's inputs and outputs.
func EncodeTrained(network *Network, params []float32, schema *schemas.Schema,
	stats *schemas.Statistics) ([]byte, error) {
	m := Model{Network: network, Params: params}
	if schema != nil && network.Outputs() == network.outputsFor(schema) &&
		slices.Equal(network.compiled.Spec.Input, schema.Input()) {
		m.Name, m.Variant, m.Schema, m.Statistics = schema.Name, "float32", schema, stats
	}
	return m.Encode()
}

// DecodeNetwork decodes a file written by EncodeNetwork or EncodeInt8Network. It returns float
// parameters for the former and quantised tensors for the latter. For any other input it returns an
// error that wraps ErrFormat.
func DecodeNetwork(
	b []byte,
) (network *Network, params []float32, quantised []Int8Tensor, err error) {
	m, err := DecodeAny(b)
	if err == nil && m.Schema != nil {
		err = fmt.Errorf("%w: metadata: the model has a schema; expected a network without one",
			ErrFormat)
	}
	if err != nil {
		return nil, nil, nil, err
	}
	return m.Network, m.Params, m.Quantised, nil
}
