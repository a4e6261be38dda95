package training

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Of 40 validation rows, 20 have class a, 10 have b, and 10 an unlisted class. The model says a.
func TestUnlistedClassesCountAsMisses(t *testing.T) {
	own := nodetest.ParseSchema(t, `{"name":"s","unit":"row","label":"y","grow":true,"columns":[
		{"name":"x","kind":"numeric","max":9},{"name":"y","kind":"category","categories":["a","b"]}]}`)
	b, s := newTestTrainer(t, "shop", 1, 0), own.WithoutKeys()
	b.Tables = storetest.Tables(t, t.TempDir())
	table := fedtest.Must(b.Tables.SetSchema("", own))
	storetest.Import(t, table, store.Train, "x,y\n1,a\n2,b\n")
	storetest.Import(t, table, store.Validation, "x,y\n"+strings.Repeat("1,a\n2,rare\n3,a\n4,b\n", 10))
	round := b.task(func(t *choirv1.Task) {
		t.Kind, t.Job.Schema = choirv1.RoundKind_ROUND_KIND_STATISTICS, s.Encode()
	})
	stats := fedtest.Must(schemas.NewStatistics(s, b.do(round).Scalars))
	network := b.lastJob.Network
	params := make([]float32, network.Size())
	params[len(params)-2] = 1
	id := b.publish(&model.Model{Name: "toy", Variant: "float32", Network: network, Schema: s,
		Statistics: stats, Params: params})
	round.Kind, round.Model = choirv1.RoundKind_ROUND_KIND_EVALUATE, id
	round.Candidates, round.Reviewed, round.BaselineCounts = [][]byte{id, id}, []uint32{0}, true
	round.Scorecards = true
	for _, c := range []struct {
		limit         int
		correct, rows int64
	}{{99, 20, 40}, {20, 10, 20}} {
		budget := fedtest.Must(examples.NewBudget("", 0))
		budget.MaxRows = c.limit
		b.Examples = examples.NewPool(budget)
		u := b.do(round)
		at := len(u.Scalars) - baseline.Len(s)
		card := baseline.Metrics{Groups: c.rows}.WithCard(s, u.Scalars[at-baseline.CardLen(s):],
			u.Scalars[at:], c.rows, 1).Scorecard
		if card.Model != 500_000 || card.Baseline != 500_000 {
			t.Errorf("%+v: scorecard %+v", c, card)
		}
		for _, e := range u.Evaluations {
			base := baseline.Measure(s, &e, u.Scalars[len(u.Scalars)-baseline.Len(s):])
			err := task.ByKind(schemas.Category).Check(&e, c.rows)
			if err != nil || e.Examples != c.rows || e.Correct != c.correct ||
				base.Metric/10 != 100_000*c.correct/c.rows {
				t.Errorf("%+v: %d of %d, baseline %+v: %v", c, e.Correct, e.Examples, base, err)
			}
		}
	}
}
