package model

import (
	"reflect"

	"choir.example/internal/data/schemas"
)

// CarryOver returns a recommender for a schema whose catalogue has grown, with what m has learnt
// about its items. New items may stand anywhere in the list. The network must be that of m, but for
// the number of items and for repeats. m must have float32 parameters.
//
// Any model that choir trains gets a schema that differs from its own only in keys, owners and
// ignored columns. CarryOver returns m itself if there is nothing to change, or the schemas differ
// in anything else.
func (m *Model) CarryOver(schema *schemas.Schema, network *Network) (*Model, error) {
	if schema == nil || m.Schema == nil || m.Params == nil {
		return m, nil
	}
	return m.format().carryOver(schema, network)
}

// carryOver changes nothing: only the trainer knows what its tensors mean.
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
	if err == nil { // ids have no statistics
		grown.Statistics, err = schemas.DecodeStatistics(schema, m.Statistics.Encode())
	}
	if err != nil {
		return nil, err
	}
	return &grown, nil
}
