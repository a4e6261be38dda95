package federation

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/internal/fixture"
)

// noisyRows returns rows whose label is usually x > z. If wrong is true, the labels are inverted.
func noisyRows(rng *rand.Rand, n int, wrong bool) (rows []schemas.Row) {
	for range n {
		x, z, y := rng.Float64(), rng.Float64(), 0.0
		if (x > z) == (rng.Float64() < .8) != wrong {
			y = 1
		}
		rows = append(rows, schemas.Row{x, z, y})
	}
	return rows
}

// visits returns the schema of noisyRows.
func visits(t *testing.T) *schemas.Schema {
	t.Helper()
	schema, err := schemas.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "bought", "columns": [
		{"name": "x", "kind": "numeric", "max": 1}, {"name": "z", "kind": "numeric", "max": 1}, {"name": "bought", "kind": "boolean", "required": true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

// visitsJob returns a job that trains on the visits schema for one round.
func visitsJob(t *testing.T, schema *schemas.Schema) *choirv1.JobSpec {
	t.Helper()
	algorithm, err := jobspec.Encode(&fedavg.Settings{Architecture: model.Architecture{Name: "logistic"}, Local: fedavg.LocalSettings{Epochs: 1}})
	if err != nil {
		t.Fatal(err)
	}
	return &choirv1.JobSpec{
		Name: "visits", Model: "visits", Schema: schema.Encode(), Algorithm: algorithm, Rounds: 1,
		WeightCap: 10_000, MinimumCohort: 2,
		DurationMs: 30_000, MaxAttempts: 3, WaitMs: 20_000, StudentRows: 64, StudentTemperature: 2,
		StudentEpochs: 1, StudentRate: .3, GateInt8Ppm: 1e6, GateStudentPpm: 1e6,
	}
}

// A job trains once a day for seven days on real nodes and their stores. Every day each shop
// imports rows and reports the outcome of a prediction, and the next rounds train on both. On day
// four the imported labels are wrong, so that day's model is not released. The import is deleted,
// and day five continues from the released model.
func TestSevenDaysOfShops(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	schema := visits(t)
	rng := rand.New(rand.NewPCG(7, 7))
	var parts []datasets.Parts
	for range 2 {
		parts = append(parts, datasets.Parts{Train: noisyRows(rng, 20, false),
			Validation: noisyRows(rng, 300, false), Held: noisyRows(rng, 1, false)})
	}
	var ahead atomic.Int64
	f := start(t, FederationConfig{Coordinators: 1, Schema: schema, Parts: parts,
		Network: NewMemoryNetwork(),
		Now:     func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	ctx, spec := fixture.Context(t), visitsJob(t, schema)
	spec.EveryMs, spec.EveryRounds = uint64(24*time.Hour/time.Millisecond), 1
	if err := f.Retry(ctx, func(ctx context.Context) error {
		_, err := f.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec})
		return err
	}, codes.FailedPrecondition); err != nil {
		t.Fatal(err)
	}
	released, each := uint64(0), 20
	for day := 1; day <= 7; day++ {
		s := untilRests(t, ctx, f, day)
		stays := s.Held > 0
		t.Logf("day %d: release %d (%s)", day, s.Release, s.Reason)
		if stays == (s.Release > released) ||
			stays != (day == 4) {
			t.Errorf("day %d: release %d after %d: %s", day, s.Release, released, s.Reason)
		}
		released = s.Release
		if learnt := trainings(s)[day-1].Weight; learnt != int64(2*each) {
			t.Errorf("day %d learnt from %d rows, want %d", day, learnt, 2*each)
		}
		for _, name := range f.Nodes() {
			table := f.Node(name).Store()
			for _, old := range table.List() {
				if old.File == "wrong.csv" {
					if _, err := table.Delete(old.ID); err != nil {
						t.Fatal(err)
					}
				}
			}
			file, label, rows := &bytes.Buffer{}, fmt.Sprintf("day-%d.csv", day), noisyRows(rng, 100, false)
			if day == 3 {
				label, rows = "wrong.csv", noisyRows(rng, 1000, true)
			}
			if err := readers.WriteCSV(file, schema, rows); err != nil {
				t.Fatal(err)
			}
			if _, err := table.Import(ctx, file, node.Source{Name: label, Part: store.Train}); err != nil {
				t.Fatal(err)
			}
			if err := table.AddExample(fmt.Sprint("prediction of day ", day), schemas.Row{1, 0, 1},
				f.cfg.Now()); err != nil {
				t.Fatal(err)
			}
		}
		switch each += 101; day { // 100 imported rows and one reported outcome
		case 3:
			each += 900
		case 4:
			each -= 1000
		}
		ahead.Add(int64(24 * time.Hour))
	}
}

// untilRests waits until the job is idle after a day's round.
func untilRests(t *testing.T, ctx context.Context, f *Federation, day int) *choirv1.JobStatus {
	t.Helper()
	for tick := time.NewTicker(20 * time.Millisecond); ; {
		s, err := f.Operator().GetJob(ctx, &choirv1.GetJobRequest{Name: "visits"})
		if err == nil && len(trainings(s)) == day && s.State == "resting" {
			return s
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("day %d: %v, %v", day, s, err)
		}
	}
}

// trainings returns a job's training rounds.
func trainings(s *choirv1.JobStatus) []*choirv1.RoundStatus {
	return slices.DeleteFunc(slices.Clone(s.Rounds),
		func(r *choirv1.RoundStatus) bool { return r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN })
}
