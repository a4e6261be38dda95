package monitor

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/review"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/state"
)

// basketWorld serves a basket recommender with n such outcomes.
func basketWorld(n int, o basket.Outcome) *world {
	w, sum := newWorld(), basket.Sum(slices.Repeat([]basket.Outcome{o}, n))
	r := &w.State.Releases["buy"][1]
	r.Label = schemas.Baskets.TaskKind(schemas.ID)
	r.Variants[0].Evaluation = state.Evaluation{Nodes: 6, Examples: sum.Examples, Sums: sum.Sums}
	protect(w.job, `{"recommend": "baskets"}`)
	return w
}

func basketOutcome(served, buyAgain, servedNew float64) basket.Outcome {
	return basket.Outcome{Served: served, Popular: .1, BuyAgain: buyAgain, HasNew: true,
		ServedNew: servedNew, PopularNew: .05}
}

func TestBasketAlerts(t *testing.T) {
	for _, c := range []struct {
		baskets  int
		outcome  basket.Outcome
		newItems int64
		want     string
	}{
		{900, basketOutcome(.3, .3, .08), 599, ""},
		{900, basketOutcome(.3, .3, .05), 0, "not clearly better than recommending each customer's"},
		{900, basketOutcome(.1, .1, .08), 0, ""},
		{60, basketOutcome(.25, .3, .15), 0, ""},
		{90000, basketOutcome(.29, .3, .08), 0, ""},
		{900, basketOutcome(.25, .3, .08), 0, "earlier purchases on whole baskets; train again"},
		{900, basketOutcome(.3, .3, .02), 0, "worse than recommending the most popular items on new"},
		{900, basketOutcome(.1, .1, .05), 0, "popular items on 900 baskets; check that the customer"},
		{49, basketOutcome(.3, .3, .08), 0, "49 baskets, but at least 50"},
		{900, basketOutcome(.3, .3, .08), 600, "lacks the new items in 600 rows"},
	} {
		w, got := basketWorld(c.baskets, c.outcome), ""
		w.job.Review = &review.Review{Rows: []int64{6000}, LeftOutRows: c.newItems,
			Columns: []review.Column{{Name: "item", LeftOutRows: c.newItems}}}
		for _, alert := range Assess(w.Facts).Overview.Concerns {
			got += alert.Text + "; " + alert.Cure
			if alert.Critical != strings.Contains(alert.Text, "clearly worse") {
				t.Errorf("wrong severity: %v", alert)
			}
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestBasketMetrics(t *testing.T) {
	w := basketWorld(900, basketOutcome(.3, .28, .08))
	// Node 2 sends invalid baselines, and the later ones still serve a sequence model.
	for i, n := range w.Nodes {
		m := n.Condition.Models[0]
		m.Metric = "ndcg@10"
		for day := 0; i < 3 && day < len(m.Days); day++ {
			livequality.AddBaselines(m,
				livequality.Score{Weight: 100}.WithBaselines([]float64{.104, .2, math.NaN()}[i], .5))
		}
		w.Nodes[i].Condition = livequality.Sanitize(n.Condition)
	}
	m := Assess(w.Facts).Overview.Models[0]
	got := append(metricfmt.StandingOf(m.Standing).Lines(), metricfmt.List(m.LiveBaselines))
	want := []string{"NDCG@10 on each node's newest baskets:",
		"  whole baskets:   served 0.300, popularity 0.100, buy-again 0.280 (900 baskets)",
		"  new items:       served 0.080, popularity 0.050 (900 baskets)",
		"popularity 0.150, buy-again 0.500"}
	if !slices.Equal(got, want) || m.LiveNodes != 2 {
		t.Errorf("%d nodes, %q", m.LiveNodes, got)
	}
}

func TestEventMetrics(t *testing.T) {
	o := basketOutcome(.3, .28, .08)
	o.Next = true
	w := basketWorld(900, o)
	w.State.Releases["buy"][1].Label = schemas.Events.TaskKind(schemas.ID)
	// Only the first two nodes report on events. The others still serve a model of baskets.
	for i, n := range w.Nodes {
		m := n.Condition.Models[0]
		m.Metric, m.Events = "ndcg@10", i < 2
		for range m.Days {
			livequality.AddBaselines(m, livequality.Score{Weight: 100}.WithBaselines(.1, 1))
		}
		w.Nodes[i].Condition = livequality.Sanitize(n.Condition)
	}
	m := Assess(w.Facts).Overview.Models[0]
	got := append(metricfmt.StandingOf(m.Standing).Lines(), metricfmt.List(m.LiveBaselines))
	want := []string{"NDCG@10 on each node's newest events:",
		"  all events:      served 0.300, popularity 0.100, recently viewed 0.280 (900 events)",
		"  new items:       served 0.080, popularity 0.050 (900 events)",
		"popularity 0.100, recently viewed 1.000"}
	if !slices.Equal(got, want) || m.LiveNodes != 2 {
		t.Errorf("%d nodes, %q", m.LiveNodes, got)
	}
	text, fix := metricfmt.StandingOfModel(m).Warning()
	if !strings.Contains(text, "recently viewed on live events") || !strings.Contains(fix, "events") {
		t.Errorf("warning %q; %q", text, fix)
	}
}
