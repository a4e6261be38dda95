package training

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/storetest"
	choirv1 "choir.example/proto/choir/v1"
)

// The shop sells about 20 a day, and the model says 60. Half of that error remains in the fixed
// mix. The node's own weights, or its offset, would remove nearly all of it.
func TestEvaluationsOfTotalsMixWithFixedWeights(t *testing.T) {
	lines := &schemas.Schema{Name: "s", Unit: "line", Label: "y",
		History: &schemas.History{By: []string{"item"}, Horizon: "3d", Step: "1d", Totals: true},
		Columns: []schemas.Column{{Name: "item", Entity: true}, {Name: "at", Kind: schemas.Time},
			{Name: "y", Kind: schemas.Numeric, Max: 100}}}
	lines.Complete()
	b := newTestTrainer(t, "shop", 1, 0)
	b.Tables = storetest.Tables(t, t.TempDir())
	text := "item,at,y\n"
	for i := range 28 * 20 {
		text += fmt.Sprintf("i%d,2024-02-%02d,%d\n", i%20, 1+i/20, 19+i%3)
	}
	storetest.Import(t, fedtest.Must(b.Tables.SetSchema("", lines)), "", text)
	s := lines.WithoutKeys()
	round := b.task(func(t *choirv1.Task) {
		t.Kind, t.Job.Schema = choirv1.RoundKind_ROUND_KIND_EVALUATE, s.Encode()
		t.Job.WeightCap = fedavg.MaxWeight
		t.Reviewed, t.Scorecards = []uint32{0}, true
	})
	network := fedtest.Must(jobspec.Parse(round.Job, nil)).Network
	rows := []schemas.Row{make(schemas.Row, s.Values()), make(schemas.Row, s.Values())}
	rows[0][s.LabelPlace()] = 50
	rows[1][s.LabelPlace()] = 70
	m := &model.Model{Name: "toy", Variant: "float32",
		Network: network, Schema: s, Params: make([]float32, network.Size()),
		Statistics: fedtest.Must(schemas.NewStatistics(s, schemas.Collect(s, rows)))}
	round.Candidates = [][]byte{b.publish(m)}
	for _, personalise := range []bool{false, true} {
		round.Job.Personalise = personalise
		all := b.do(round).Scalars
		card := all[len(all)-baseline.CardLen(s):]
		c := baseline.Metrics{Groups: card[0]}.WithCard(s, card, nil, card[0], 1).Scorecard
		if math.Abs(float64(c.Model)/1e6-20) > 1 || c.OffsetRemoved {
			t.Errorf("personalise %v: %+v", personalise, c)
		}
	}

	// The release gate reads these evaluations: of a new model, a variant and the served release.
	round.Candidates = slices.Repeat(round.Candidates, 3)
	round.Reviewed = []uint32{0, 2}
	round.AgainstServed = true
	for i, e := range b.do(round).Evaluations {
		rmse := float64(task.Values(fedtest.Must(task.OfModel(m)), &e)[0]) / 1e6
		if math.Abs(rmse-20) > 1 {
			t.Errorf("candidate %d has an RMSE of %v", i, rmse)
		}
	}
}
