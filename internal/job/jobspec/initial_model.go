package jobspec

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// InitialModel returns the model that a job starts from. Its parameters come from the given model,
// or are initialised from the job's seed if that model is nil.
//
// If the examples are table rows, the model includes the schema and the federated statistics t. The
// exception is a multiclass model for protocol version 1, because nodes of that version can read it
// only without a schema.
func (j Job) InitialModel(
	spec *choirv1.JobSpec, t *schemas.Statistics, given *model.Model,
) *model.Model {
	m := &model.Model{Network: j.Network}
	if given == nil {
		m.Params = j.Initial(t, spec.Seed)
	} else {
		m.Params, m.External = given.Params, given.External
	}
	if t == nil || j.Schema.Classes() > 1 && !protocol.AllLabelKinds.In(spec.Protocol) {
		return m
	}
	m.Name, m.Variant, m.Schema, m.Statistics = spec.Model, model.VariantFloat32, j.Schema, t
	m.Unseen = spec.Unseen
	m.Thresholds = model.Thresholds{Alert: spec.Alert, Unsure: spec.Unsure}
	return m
}
