package node

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/nodesample"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// serveConstant serves a model named y with zero weights, which predicts the mean of the rows.
func (g *grocer) serveConstant(s *schemas.Schema, rows []schemas.Row, outputs int) *model.Model {
	spec := fedtest.Must(model.Head{}.Spec(model.Architecture{Name: "linear"}, s.Input(), outputs))
	network := fedtest.Must(spec.Compile())
	m := &model.Model{Name: "y", Variant: "float32", Network: network, Params: network.Initial(1),
		Schema: s, Statistics: fedtest.Must(schemas.NewStatistics(s, schemas.Collect(s, rows)))}
	clear(m.Params)
	g.serve(m, 1)
	return m
}

// addLines imports lines `from` up to `to`, and scores them.
func (g *grocer) addLines(table *store.Store, head string, from, to int, line func(int) string) {
	for i := from; i < to; i++ {
		head += "\n" + line(i)
	}
	storetest.Import(g.t, table, store.Train, head)
	g.live.Refresh(g.t.Context())
}

func (g *grocer) compareSample() (h nodesample.Header, test nodesample.Rows) {
	h = fedtest.Must(g.comparisonSample(g.t.Context(), "y",
		func(split nodesample.Split, rows nodesample.Rows) error {
			if split == nodesample.Test {
				test = rows
			}
			return nil
		}))
	return h, test
}

// The release predicts 28. The node's labels were 40 ± 4, and are now 43 ± 4. Only the personal
// model knows the sign.
func TestLiveCardsUseEarlierRowsAndTheSharedModel(t *testing.T) {
	for personalise, want := range map[bool][]float32{true: {5, 5}, false: {15.5, 5}} {
		withGrocer(t, &personalise, func(t *testing.T, g *grocer) {
			s := nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y","columns":[
				{"name":"n","kind":"numeric","max":999},{"name":"x","kind":"boolean"},
				{"name":"y","kind":"numeric","max":99}]}`)
			table := fedtest.Must(g.Tables().SetSchema("", s))
			add := func(from, to, mean int) {
				g.addLines(table, "n,x,y", from, to,
					func(i int) string { return fmt.Sprintf("%d,%d,%d", i, i%2, mean-4+i%2*8) })
			}
			add(0, 400, 40)
			m := g.serveConstant(s, []schemas.Row{{0, 0, 24}, {400, 1, 32}}, 1)
			rows, served := fedtest.Must(table.RowsAs(s, store.Train)), math.Hypot(15, 4)
			if personalise {
				own := fedtest.Must(personal.Adapt(t.Context(), m, m.Predictor(), rows[100:], rows[:100]))
				g.evaluator.Personal, served = func(*model.Model) *personal.Model { return own }, 3
			}
			add(400, 448, 43)
			if c := g.live.Condition("y"); c.Cards != nil || g.live.Record("y").Headline != nil {
				t.Errorf("48 outcomes gave %v", c)
			}
			add(448, 700, 43)
			c, h := g.live.Condition("y"), g.live.Record("y").Headline
			if !slices.Equal(c.Cards[0].First, want) || c.Cards[0].OffsetRemoved != personalise ||
				c.Values[0] != 15.5 ||
				!strings.HasSuffix(modelDisclosures(c, false)[1],
					fmt.Sprintf(": %.3f; baselines: mean %.3f", want[0], want[1])) {
				t.Errorf("reported %v as %q", c, modelDisclosures(c, false))
			}
			if math.Abs(h.Served-served) > .1 || (h.Verdict == scorecard.Better) != personalise {
				t.Error(h)
			}
			// Deleted rows leave the cached baseline at once: its mean becomes 43.
			time.Sleep(24 * time.Hour)
			add(700, 702, 43)
			fedtest.Must(table.Delete(table.List()[0].ID))
			add(702, 800, 43)
			if cards := g.live.Condition("y").Cards; cards[len(cards)-1].First[1] != 4 {
				t.Errorf("after a deletion: %v", cards)
			}
		})
	}
}

func TestLiveBaselineOfAWeeklySeries(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		own := nodetest.Payments(t, `"kind":"boolean"`, `"kind":"numeric","max":999`)
		table, job := fedtest.Must(g.Tables().SetSchema("", own)), own.WithoutKeys()
		start := time.Now().AddDate(0, 0, -400)
		line := func(i int) string { // each week is 1 higher than the last
			return fmt.Sprintf("%d,c,%s,%d,t", i, start.AddDate(0, 0, i).Format(time.DateOnly), i%7*20+i/7)
		}
		g.addLines(table, "n,customer,at,y,terminal", 0, 70, line)
		g.serveConstant(job, fedtest.Must(table.RowsAs(job, store.Train)), 1)
		g.addLines(table, "n,customer,at,y,terminal", 70, 370, line)
		h, test := g.compareSample()
		if l := h.Live.Headline; l.BaselineName != "seasonal naive" || math.Abs(l.Baseline-1) > .01 ||
			l.Verdict != scorecard.NotBetter || len(h.Known) != 70 || test.Naive[0].Seasonal != 9 {
			t.Error(l, len(h.Known), test.Naive[0])
		}
		if trend := g.live.Reports()[0].Trend; len(trend) != 1 || math.Abs(trend[0].Baseline-1) > .01 {
			t.Errorf("trend %+v", trend)
		}
	})
}

func TestUnlistedLiveLabelsAreMisses(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		schema := func(more string) *schemas.Schema {
			return nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y","columns":[
				{"name":"n","kind":"numeric","max":999},
				{"name":"y","kind":"category","categories":["a","b","c"`+more+`]}]}`)
		}
		table := fedtest.Must(g.Tables().SetSchema("", schema(`,"d"`)))
		line := func(i int) string { return fmt.Sprintf("%d,%c", i, "aabcd"[i%5]) }
		g.addLines(table, "n,y", 0, 100, line)
		g.serveConstant(schema(""), []schemas.Row{{0, 0}, {1, 1}, {2, 2}}, 3)
		g.addLines(table, "n,y", 100, 200, line)
		h, _ := g.compareSample()
		if l := h.Live.Headline; l.Rows != 100 || l.Baseline != .4 || h.Unlisted != 20 {
			t.Error(l, h.Unlisted)
		}
	})
}
