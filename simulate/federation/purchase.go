package federation

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// PurchaseJob is the job of choir demo: predict whether a web-shop session ends in a purchase. It
// trains a perceptron with one hidden layer of 32 units by federated averaging.
func PurchaseJob(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec {
	return Job("purchase", schema, &fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{32}},
		Local:        fedavg.LocalSettings{Epochs: 2},
	}, nodes, rounds, seed)
}

// Job is a job of a demo. Each round needs all nodes, and is tried again if one is missing, so that
// the model depends only on the seed.
func Job(
	name string, schema *schemas.Schema, settings *fedavg.Settings, nodes int, rounds, seed uint64,
) *choirv1.JobSpec {
	algorithm, err := jobspec.Encode(settings)
	if err != nil {
		panic(err) // the settings of demos always encode
	}
	return &choirv1.JobSpec{
		Name: name, Model: name, Schema: schema.Encode(), Algorithm: algorithm,
		Rounds: rounds, WeightCap: 1 << 20,
		MinimumCohort: uint32(nodes), Goal: 0, DurationMs: 30_000, MaxAttempts: 5, Seed: seed,
		GateInt8Ppm: 2_000, GateStudentPpm: 10_000,
		StudentRows: 20_000, StudentTemperature: 2, StudentEpochs: 15, StudentRate: 0.3, WaitMs: 20_000,
	}
}
