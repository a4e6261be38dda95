package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// grocer is a node that serves release 1 of a basket recommender with items 1 to 100. Its table
// accepts items up to 200. Each customer buys from one of ten groups of ten items.
type grocer struct {
	*Node
	t    *testing.T
	rng  *rand.Rand
	sold int // baskets
}

func (g *grocer) schema(items int) *schemas.Schema {
	return nodetest.ParseSchema(g.t, fmt.Sprintf(`{"name":"sales","unit":"row","label":"item",
	"baskets":true,"columns":[
	{"name":"customer","kind":"id","required":true,"hashed":true,"owner":true,"min":1,"max":1e15},
	{"name":"at","kind":"time","required":true},
	{"name":"units","kind":"numeric","max":9999,"quantity":true},
	{"name":"item","kind":"id","min":1,"max":%d},
	{"name":"history","kind":"sequence","max":%[1]d,"length":5,"of":"item","by":"customer"}]}`, items))
}

func byTaste(customer int) int { return 1 + customer%10*10 }

// sell imports baskets of three items, out of the ten that start at first(customer).
func (g *grocer) sell(baskets int, first func(customer int) int) {
	csv := []byte("customer,at,units,item\n")
	for range baskets {
		g.sold++
		customer := g.rng.IntN(200)
		for _, i := range g.rng.Perm(10)[:3] {
			csv = fmt.Appendf(csv, "c%d,%d,%d,%d\n", customer, 1_700_000_000+g.sold*3600, g.sold,
				first(customer)+i)
		}
	}
	storetest.Import(g.t, g.Store(), store.Train, string(csv))
	g.live.Refresh(g.t.Context())
}

func (g *grocer) untrained(items int, recommend string) *model.Model {
	s := g.schema(items)
	spec := fedtest.Must(model.Head{Recommend: recommend, Repeats: true}.Spec(
		model.Architecture{Name: "next-item"}.For(s), s.Input(), items+1, items+1))
	rows := fedtest.Must(storetest.Rows(g.Store(), s))
	m := &model.Model{Name: "item", Variant: "float32", Schema: s, Network: fedtest.Must(spec.Compile()),
		Statistics: fedtest.Must(schemas.NewStatistics(s, schemas.Collect(s, rows)))}
	m.Params = m.Network.Initial(1)
	return m
}

func (g *grocer) trained(items int) *model.Model {
	m := g.untrained(items, model.RecommendBaskets)
	rows := fedtest.Must(g.evaluator.RowsFor(m.Schema, acceptance.Basis{}))
	defer rows.Close()
	log, view := fedtest.Must(rows.Purchases(m.Schema)), basket.View(m.Params, items+1)
	for range basket.Rounds {
		var sum []int64
		for _, count := range log.Count(view) {
			sum = append(sum, int64(count))
		}
		view.Advance(sum)
	}
	return m
}

func (g *grocer) serve(m *model.Model, version uint64) {
	_, id := nodetest.Encode(g.t, m)
	g.live.Flush(m)
	g.evaluator.RecordServing(m, acceptance.Basis{Personalise: true})
	g.server.Swap(m, version, id)
	g.live.Refresh(g.t.Context())
}

func (g *grocer) evaluate() LocalEvaluation {
	ctx, cancel := context.WithTimeout(g.t.Context(), time.Second)
	defer cancel()
	g.evaluator.Run(ctx, g.schedule)
	return g.localEvaluations()[0]
}

func withGrocer(t *testing.T, personalise *bool, test func(*testing.T, *grocer)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep((27*366*24 + 12) * time.Hour) // advance the clock to noon on a plausible date
		g := &grocer{t: t, rng: rand.New(rand.NewPCG(1, 1))}
		g.Node = newTestFederation(t, "test").node(t.TempDir(), func(c *Config, _ *Deps) {
			c.InProcess, c.Alone, c.Personalise = true, true, personalise
		}, "c1")
		if err := g.Store().SetSchema(g.schema(200)); err != nil {
			t.Fatal(err)
		}
		g.sell(600, byTaste)
		g.serve(g.trained(100), 1)
		test(t, g)
	})
}

func TestBasketReleaseCheck(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		check := func(m *model.Model) error {
			g.evaluator.ForgetRefused("item")
			return g.evaluator.CheckWorse(t.Context(), m, 2, acceptance.Basis{Personalise: true})
		}
		for _, items := range []int{100, 150} {
			err := check(g.untrained(items, model.RecommendBaskets))
			if !errors.Is(err, acceptance.ErrWorse) ||
				!strings.Contains(err.Error(), "for new items on this node's newest baskets") {
				t.Errorf("an empty model of %d items: %v", items, err)
			}
			if err := check(g.trained(items)); err != nil {
				t.Errorf("a good model of %d items: %v", items, err)
			}
		}
		if err := check(g.untrained(100, model.RecommendCounts)); err != nil {
			t.Errorf("a sequence model was compared: %v", err)
		}
	})
}

func TestBasketsBesideLocalModel(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		// The release was trained on this node alone, so it equals the local model.
		if b := g.evaluate().Baskets; b.All.Baskets != 60 || *b.New.Local != b.New.Served {
			t.Error(b.Lines("release 1"))
		}
		g.serve(g.untrained(100, model.RecommendBaskets), 2)
		if e := g.evaluate(); *e.Baskets.New.Local < 2*e.Baskets.New.Served ||
			!strings.Contains(e.String(), "new items:") {
			t.Error(e)
		}
		g.sell(200, byTaste)
		if e := g.evaluate(); e.Baskets.All.Baskets != 80 {
			t.Error(e)
		}
		g.serve(g.untrained(100, model.RecommendCounts), 3)
		if c := g.live.Condition("item"); len(c.Days) > 0 {
			t.Errorf("a sequence model inherited live metrics: %v", c)
		}
	})
}

// As in choir try and choir node compare, the local model always uses the node's own sales.
func TestLocalBasketModelIgnoresPersonalise(t *testing.T) {
	var local []float64
	for _, personalise := range []*bool{nil, new(false)} {
		withGrocer(t, personalise, func(t *testing.T, g *grocer) {
			g.sell(200, func(int) int { return 101 })
			local = append(local, *g.evaluate().Baskets.All.Local)
		})
	}
	if local[0] != local[1] {
		t.Errorf("the local model has %v by default, but %v with personalise: false", local[0], local[1])
	}
}

func TestLiveBasketsAreCountedOnce(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		for _, step := range []struct {
			wait    time.Duration
			baskets int
			points  []uint32
			canary  int64
		}{{0, 0, nil, 0}, {0, 49, nil, 0}, {0, 1, []uint32{50}, 50}, {0, 20, []uint32{50}, 50},
			{72 * time.Hour, 40, []uint32{50, 60}, 110}} {
			time.Sleep(step.wait)
			g.handlePollReply(t.Context(), g.pollRequest(nil), &choirv1.PollReply{Figures: true})
			g.server.Measure(map[string]uint64{"item": 1})
			if step.baskets > 0 {
				g.sell(step.baskets, byTaste)
			}
			c, s := g.live.Condition("item"), g.releases.Servings()[0]
			if !slices.Equal(c.Rows, step.points) || s.Examples != step.canary || 2*s.Correct < s.Examples {
				t.Fatalf("%+v: reported %v and %+v", step, c, s)
			}
		}
		if trend := g.live.Reports()[0].Trend; len(trend) != 1 || trend[0].Served <= trend[0].Baseline {
			t.Errorf("trend %+v", trend)
		}
		c, later := g.live.Condition("item"), g.live.Later("item")
		if c.Values[1] <= c.BuyAgain[1] || c.BuyAgain[1] <= c.Popularity[1] ||
			later.Baskets.All.Baskets != 110 || !strings.Contains(later.String(), "short histories:") ||
			!strings.Contains(modelDisclosures(c, false)[0], "60 baskets (popularity") {
			t.Error(modelDisclosures(c, false), later)
		}
	})
}

func TestLiveBasketsOfNewItemsFollowPersonalise(t *testing.T) {
	for _, personalise := range []*bool{nil, new(false)} {
		withGrocer(t, personalise, func(t *testing.T, g *grocer) {
			time.Sleep(time.Minute)
			g.sell(100, func(int) int { return 101 })
			time.Sleep(24 * time.Hour) // the next day's weights are chosen on these baskets
			g.sell(100, func(int) int { return 101 })
			if l := g.live.Later("item"); (l.Baskets.New.Served > 0) != (personalise == nil) {
				t.Error(personalise, l)
			}
			if d := g.live.Condition("item").Drifted; len(d) != 1 || d[0].How != "unknown" {
				t.Errorf("all items are new, but the drift is %+v", g.live.Reports()[0].Columns)
			}
		})
	}
}

func TestSeasonalBasketsAreNotDrift(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		time.Sleep(time.Minute)
		g.sell(100, func(int) int { return 93 }) // two of the ten items are new
		if d := g.live.Condition("item").Drifted; len(d) > 0 {
			t.Error(d)
		}
		g.trainer.Columns.Follow(t.Context(),
			columncheck.Job{Name: "item", Model: "item", Schema: g.schema(100), Baskets: true}, nil)
		lines := g.trainer.Columns.Findings(t.Context())[0].Lines()
		if len(lines) != 1 || !strings.Contains(lines[0].String(), "lacks the new items") {
			t.Error(lines)
		}
	})
}
