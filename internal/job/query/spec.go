package query

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// Weight is that of every answer. A node's number of rows would stand in the audit log.
const Weight = fedavg.MaxWeight

// Shape describes the answers of nodes.
func (p *Plan) Shape() fedavg.Shape {
	return fedavg.Shape{WeightCap: Weight, Scalars: p.length, Sparse: true}
}

// Spec returns the job that asks a question: a statistics round with all nodes that are there, and
// nothing after it.
func (q *Question) Spec(
	name string, schema *schemas.Schema, minimumCohort uint32,
) *choirv1.JobSpec {
	return &choirv1.JobSpec{Name: name, Model: name, Schema: schema.WithoutKeys().Encode(),
		Query: q.Encode(), Protocol: protocol.Queries.Version(), Algorithm: []byte("{}"),
		Publish: "none", WeightCap: Weight, MinimumCohort: minimumCohort, PresentPercent: 1,
		MaxAttempts: 2, WaitMs: 3e3, DurationMs: 30e3, LongestMs: 600e3}
}
