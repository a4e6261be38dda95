package demo

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// The AUC from summed score histograms is close to the exact one, for early and late models and any
// number of nodes. The demo relies on this bound.
func TestSummedHistogramsAreNearlyExact(t *testing.T) {
	tier.Long.Require(t)
	schema, rows, regions, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	worst := 0.0
	for _, nodes := range []int{1, 9, 60, 100} {
		for seed := range uint64(3) {
			var parts []datasets.Parts
			for _, p := range partition.Rows(rows, regions, nodes, seed) {
				parts = append(parts, datasets.Split(schema, p, seed))
			}
			rounds := uint64(2)
			if nodes == 9 && seed == 0 || nodes == 60 && seed == 1 {
				rounds = 20
			}
			spec := federation.PurchaseJob(schema, nodes, rounds, seed)
			averaged(t, spec, schema, parts, func(round uint64, m *model.Model) {
				gap, err := histogramGap(m, poolRows(parts).Validation)
				if err != nil {
					t.Fatal(err)
				}
				worst = max(worst, gap)
				if gap > maxHistogramError {
					t.Errorf("%d nodes, seed %d, after round %d: %.6f off the exact AUC", nodes, seed, round, gap)
				}
			})
		}
	}
	t.Logf("worst: %.6f off", worst)
}

// averaged trains a job by calling the clients and the algorithm directly. It passes the model to
// the callback each before the first round and after every round.
func averaged(
	t *testing.T, spec *choirv1.JobSpec, schema *schemas.Schema, parts []datasets.Parts,
	each func(uint64, *model.Model),
) {
	t.Helper()
	statistics, err := schemas.NewStatistics(schema, schemas.Collect(schema, poolRows(parts).Train))
	if err != nil {
		t.Fatal(err)
	}
	a, err := jobspec.Algorithm(spec)
	if err != nil {
		t.Fatal(err)
	}
	client, err := fedavg.NewClient(a)
	if err != nil {
		t.Fatal(err)
	}
	m := &model.Model{Name: spec.Model, Variant: "float32", Network: a.Network, Schema: schema,
		Statistics: statistics, Params: a.Network.Initial(spec.Seed)}
	each(0, m)
	for round := uint64(1); round <= spec.Rounds; round++ {
		sum := fedavg.NewSum(a.Shape())
		for i, p := range parts {
			x, y := statistics.Matrix(p.Train)
			u, err := client.Update(t.Context(), fedavg.Work{Global: m.Params, X: x, Y: y,
				Seed: seeds.Derive("choir/node/v1", spec.Seed, federation.NodeName(i), round)})
			if err == nil {
				err = sum.Add(u)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if m.Params, err = a.Combine(m.Params, nil,
			fedavg.Counted{Sum: sum, Fleet: len(parts)}); err != nil {
			t.Fatal(err)
		}
		each(round, m)
	}
}
