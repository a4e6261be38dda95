package jobspec

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// InitialModel returns the model that a job starts from, with the federated statistics if its
// examples are rows. Nodes of protocol V1 read a model of several classes only without its schema.
// It has the parameters of given, or new ones from the job's seed if that is nil.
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
