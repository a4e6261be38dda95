package federation

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// PurchaseJob returns the job that choir demo runs, which predicts whether a web shop session ends
// in a purchase. It uses federated averaging to train a multilayer perceptron with one hidden layer
// of 32 units.
func PurchaseJob(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec {
	return Job("purchase", schema, &fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
		Local:        fedavg.LocalSettings{Epochs: 2},
	}, nodes, rounds, seed)
}

// Job returns the specification of a demo job. Each round requires all nodes and is retried if one
// is missing, so the model depends only on the seed.
func Job(
	name string, schema *schemas.Schema, settings *fedavg.Settings, nodes int, rounds, seed uint64,
) *choirv1.JobSpec {
	algorithm, err := jobspec.Encode(settings)
	if err != nil {
		panic(err) // encoding a demo's settings cannot fail
	}
	return &choirv1.JobSpec{
		Name: name, Model: name, Schema: schema.Encode(), Algorithm: algorithm,
		Rounds: rounds, WeightCap: 1 << 20,
		MinimumCohort: uint32(nodes), Goal: 0, DurationMs: 30_000, MaxAttempts: 5, Seed: seed,
		GateInt8Ppm: 2_000, GateStudentPpm: 10_000,
		StudentRows: 20_000, StudentTemperature: 2, StudentEpochs: 15, StudentRate: 0.3, WaitMs: 20_000,
	}
}
