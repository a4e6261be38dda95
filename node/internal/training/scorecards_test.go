package training

import (
	"math"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol/device"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// The shop's training labels alternate between 10 and 30, and its validation labels are 23. The new
// model says 50, and the served model, which has an older schema, says 40.
func TestScorecardsByHand(t *testing.T) {
	const text = `{"name":"s","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","max":9},{"name":"y","kind":"numeric","max":100}]}`
	b, s, dir := newTestTrainer(t, "shop", 1, 0), nodetest.ParseSchema(t, text), t.TempDir()
	b.Tables = storetest.Tables(t, t.TempDir())
	b.Records = fedtest.Must(masking.OpenRecords(dir, fedtest.Box(t, dir), "test", false))
	table := fedtest.Must(b.Tables.SetSchema("", s))
	storetest.Import(t, table, store.Train, "x,y\n"+strings.Repeat("1,10\n2,30\n", maxOffsetRows))
	storetest.Import(t, table, store.Validation, "x,y\n"+strings.Repeat("1,23\n", 17))
	round := b.task(func(t *choirv1.Task) {
		t.Kind, t.Job.Schema = choirv1.RoundKind_ROUND_KIND_EVALUATE, s.Encode()
		t.Job.WeightCap = fedavg.MaxWeight
		t.Reviewed, t.AgainstServed, t.Scorecards = []uint32{0, 1}, true, true
	})
	network := fedtest.Must(jobspec.Parse(round.Job, nil)).Network
	says := func(s *schemas.Schema, y float64) []byte {
		sums := schemas.Collect(s, []schemas.Row{{1, y - 25}, {2, y + 25}})
		return b.publish(&model.Model{Name: "toy", Variant: "float32", Network: network, Schema: s,
			Statistics: fedtest.Must(schemas.NewStatistics(s, sums)),
			Params:     make([]float32, network.Size())})
	}
	older := nodetest.ParseSchema(t, strings.Replace(text, "9", "5", 1))
	round.Candidates = [][]byte{says(s, 50), says(older, 40)}
	want := func(weight int64, errors ...float64) []int64 {
		t.Helper()
		all := b.do(round).Scalars
		for i, rmse := range errors {
			card := all[len(all)-(2-i)*baseline.CardLen(s):]
			c := baseline.Metrics{Groups: 17}.WithCard(s, card, nil, 17, 1).Scorecard
			if math.Abs(float64(c.Model)/1e6-rmse) > .03 || math.Abs(float64(c.Baseline)/1e6-3) > .01 ||
				c.OffsetRemoved != (round.Job.Personalise && b.Personalise == nil) || card[4] != weight {
				t.Errorf("%+v with weight %d, want %v with %d", c, card[4], rmse, weight)
			}
		}
		return all
	}
	want(17, 27, 17)
	round.Job.Personalise = true
	want(17, 3, 3)
	b.Personalise = new(false)
	want(17, 27, 17) // this node serves its offset
	b.Personalise = nil
	storetest.Import(t, table, store.Train, "x,y\n1,20\n")
	underMasks(round).Grouping = 1
	want(10_240, 3, 3)
	round.Job.WeightCap = 1000
	want(1000, 3, 3)
	round.Grouping = 0
	_, err := b.work(t.Context(), round)
	nodetest.WantError(t, err, "requires fixed sets")
}

func TestJobsWithoutScorecards(t *testing.T) {
	for _, settings := range []fedavg.Settings{{Privacy: fedavg.Privacy{Protect: "example"}},
		{Population: device.Population}} {
		job := fedtest.ToyJob(t)
		job.Algorithm = fedtest.Must(jobspec.Encode(&settings))
		err := checkReviewed(&choirv1.Task{Job: job, Scorecards: true},
			&ParsedJob{Job: jobspec.Job{Declared: jobspec.Declare(job)}})
		nodetest.WantError(t, err, "has no scorecards")
	}
}
