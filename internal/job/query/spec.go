package query

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// Weight is the aggregation weight of every node's response to a query. In training, the weight is
// a node's number of rows. A query uses a constant instead, because weights appear in the audit
// log, which must not reveal that number.
const Weight = fedavg.MaxWeight

// Shape returns the shape of a node's response.
func (p *Plan) Shape() fedavg.Shape {
	return fedavg.Shape{WeightCap: Weight, Scalars: p.length, Sparse: true}
}

// Spec returns the job that runs the query. The job consists of a single statistics round with all
// available nodes.
func (q *Question) Spec(
	name string, schema *schemas.Schema, minimumCohort uint32,
) *choirv1.JobSpec {
	return &choirv1.JobSpec{Name: name, Model: name, Schema: schema.WithoutKeys().Encode(),
		Query: q.Encode(), Protocol: protocol.Floor, Algorithm: []byte("{}"),
		Publish: "none", WeightCap: Weight, MinimumCohort: minimumCohort, PresentPercent: 1,
		MaxAttempts: 2, WaitMs: 3e3, DurationMs: 30e3, LongestMs: 600e3}
}
