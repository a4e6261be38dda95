package model

import (
	"reflect"

	"choir.example/internal/data/schemas"
)

// CarryOver adapts a trained model to a changed schema. m must have float32 parameters.
//
// If m is a recommender and the schema's item catalogue has grown, the result keeps what m has
// learnt about the existing items. New items may appear anywhere in the catalogue. The network
// argument must equal m's network, except for the number of items and the repeats setting.
//
// If the schema differs from m's only in its key columns, owner columns and ignored columns, the
// result is a copy of m with the new schema. This applies to every model except external ones.
//
// CarryOver returns m itself if there is nothing to change, or if the schemas differ in any other
// way.
func (m *Model) CarryOver(schema *schemas.Schema, network *Network) (*Model, error) {
	if schema == nil || m.Schema == nil || m.Params == nil {
		return m, nil
	}
	return m.format().carryOver(schema, network)
}

// carryOver returns an external model unchanged, because only its trainer can interpret the
// tensors.
func (m trainerFormat) carryOver(*schemas.Schema, *Network) (*Model, error) { return m.Model, nil }

func (f nativeFormat) carryOver(schema *schemas.Schema, network *Network) (*Model, error) {
	m := f.Model
	ids := schemas.Renumbering(schema, m.Schema)
	if ids == nil && schema.Digest() != m.Schema.Digest() && schemas.SameInputs(schema, m.Schema) {
		same := *m
		statistics, err := schemas.DecodeStatistics(schema, m.Statistics.Encode())
		same.Schema, same.Statistics = schema, statistics
		return &same, err
	}
	if ids == nil ||
		schema.Digest() == m.Schema.Digest() &&
			reflect.DeepEqual(network.compiled.Spec.Unfrozen(), m.Network.compiled.Spec.Unfrozen()) {
		return m, nil
	}
	grown := *m
	grown.Schema, grown.Network = schema, network
	err := grown.checkShape()
	if err == nil {
		grown.Params, err = network.compiled.Inherit(m.Network.compiled, m.Params, ids)
	}
	// The new schema only adds item ids. Id columns have no statistics, so the model's existing
	// statistics remain valid.
	if err == nil {
		grown.Statistics, err = schemas.DecodeStatistics(schema, m.Statistics.Encode())
	}
	if err != nil {
		return nil, err
	}
	return &grown, nil
}
