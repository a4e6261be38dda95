package model

import (
	"encoding/json"
	"fmt"

	"choir.example/model/internal/data"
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
func EncodeTrained(network *Network, params []float32, schema *data.Schema,
	stats *data.Statistics) ([]byte, error) {
	m := Model{Network: network, Params: params}
	if schema != nil && network.Outputs() == network.outputsFor(schema) {
		m.Name, m.Variant, m.Schema, m.Statistics = schema.Name, "float32", schema, stats
	}
	return m.Encode()
}

// encodeNetwork encodes a model without a schema.
func (m *Model) encodeNetwork() ([]byte, error) {
	n := m.Network
	if m.Quantised != nil {
		if err := n.checkInt8(m.Quantised); err != nil {
			return nil, fmt.Errorf("encode network: %w", err)
		}
	} else if len(m.Params) != n.Size() {
		return nil, fmt.Errorf("encode network: %d parameters, want %d", len(m.Params), n.Size())
	} else if i := notFinite(m.Params); i >= 0 {
		return nil, fmt.Errorf("encode network: %s is %v: %w", n.parameter(i), m.Params[i], ErrNaN)
	}
	meta, err := json.Marshal(n.spec)
	if err != nil {
		return nil, fmt.Errorf("encode network: %w", err)
	}
	return encodeSafetensors(string(meta), n.fileTensors(m.Params, m.Quantised))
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

// CheckFile returns an error if b is not the file of a model or a network. It does not check the
// content.
func CheckFile(b []byte) error {
	if isExternalFile(b) {
		_, err := DecodeAny(b)
		return err
	}
	meta, _, err := decodeSafetensors(b)
	if err == nil {
		err = strictJSON([]byte(meta), new(json.RawMessage))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return nil
}

// isNetwork reports whether metadata describe a network alone, whose layers stand at the top.
func isNetwork(text string) bool {
	var top struct{ Layers json.RawMessage }
	return json.Unmarshal([]byte(text), &top) == nil && top.Layers != nil
}

func networkFromMetadata(text string) (*Network, error) {
	var spec Spec
	if err := strictJSON([]byte(text), &spec); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	if again, err := json.Marshal(spec); err != nil || string(again) != text {
		return nil, fmt.Errorf("metadata is not in canonical form")
	}
	network, err := spec.Compile()
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	return network, nil
}
