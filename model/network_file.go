package model

import (
	"fmt"

	"choir.example/internal/data/schemas"
)

// EncodeNetwork returns an architecture and its parameters as a safetensors file, always the same
// bytes for the same network: the file of a Model without a schema. Parameters that are not finite
// are an error.
func EncodeNetwork(network *Network, params []float32) ([]byte, error) {
	return (&Model{Network: network, Params: params}).Encode()
}

// EncodeInt8Network is EncodeNetwork for quantised tensors.
func EncodeInt8Network(network *Network, tensors []Int8Tensor) ([]byte, error) {
	return (&Model{Network: network, Quantised: tensors}).Encode()
}

// EncodeTrained returns the file of a model that was trained in one place. schema and stats are nil
// if the examples are not rows.
func EncodeTrained(network *Network, params []float32, schema *schemas.Schema,
	stats *schemas.Statistics) ([]byte, error) {
	m := Model{Network: network, Params: params}
	if schema != nil && network.Outputs() == network.outputsFor(schema) {
		m.Name, m.Variant, m.Schema, m.Statistics = schema.Name, "float32", schema, stats
	}
	return m.Encode()
}

// DecodeNetwork reads what EncodeNetwork wrote, into params, or EncodeInt8Network, into quantised.
// Any other input gives an error that wraps ErrFormat.
func DecodeNetwork(
	b []byte,
) (network *Network, params []float32, quantised []Int8Tensor, err error) {
	m, err := DecodeAny(b)
	if err == nil && m.Schema != nil {
		err = fmt.Errorf("%w: metadata: it has a schema", ErrFormat)
	}
	if err != nil {
		return nil, nil, nil, err
	}
	return m.Network, m.Params, m.Quantised, nil
}
