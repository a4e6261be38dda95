package jobspec

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// InitialModel returns the model that a job starts from. It takes the parameters from the `given`
// model. If that is nil, it initialises them from the job's seed.
//
// A model for tabular data also includes the schema and the federated statistics (t). The exception
// is a multiclass model of a job with protocol version 1, whose stored models lack them.
func (j Job) InitialModel(
	spec *choirv1.JobSpec, t *schemas.Statistics, given *model.Model,
) *model.Model {
	m := &model.Model{Network: j.Network}
	if given == nil {
		m.Params = j.Initial(t, spec.Seed)
	} else {
		m.Params = given.Params
		m.External = given.External.TrainedBy(j.Code)
	}
	if t == nil || j.Schema.Classes() > 1 && protocol.Of(spec.Protocol) == protocol.Oldest {
		return m
	}
	m.Name, m.Variant, m.Schema, m.Statistics = spec.Model, model.VariantFloat32, j.Schema, t
	m.Unseen = spec.Unseen
	m.Thresholds = model.Thresholds{Alert: spec.Alert, Unsure: spec.Unsure}
	return m
}
