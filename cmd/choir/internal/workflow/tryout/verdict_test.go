package tryout

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/testutil/tier"
)

func TestOutcomes(t *testing.T) {
	between := func(low, high float64) *Gain {
		return &Gain{Value: (low + high) / 2, Low: &low, High: &high}
	}
	above, around, below := between(1, 3), between(-1, 3), between(-3, -1)
	for i, c := range []struct {
		gain, overTrivial *Gain
		useful            bool
		improved          int // out of 4 nodes
		want              Outcome
	}{
		{above, above, true, 3, federationBetter}, {above, above, true, 2, betterForSome},
		{around, above, true, 4, inconclusive}, {above, around, true, 4, inconclusive},
		{below, above, true, 0, federationWorse}, {above, around, false, 4, baselineWins},
		{below, below, false, 0, baselineWins}, {nil, nil, false, 0, tooFewRows},
		{&Gain{Value: 1}, &Gain{Value: 1}, false, 4, tooFewRows},
	} {
		r := &Result{Gain: c.gain, GainOverBaseline: c.overTrivial,
			BestModel: &Model{Nodes: []Node{{}}}}
		r.AgainstBaseline = scorecard.Decide(scorecard.Size{Groups: 100}, c.overTrivial.Lead()).Verdict
		for n := range 4 {
			r.BestModel.Nodes = append(r.BestModel.Nodes,
				Node{Gain: around, Improves: n < c.improved})
		}
		if got := r.outcome(c.useful); got != c.want {
			t.Errorf("case %d: %s, want %s", i, got, c.want)
		}
	}
}

// orders returns three shops' rows, whose label depends on the amount and the refund.
func orders(t *testing.T, seed uint64, rows int, kind string,
	label func(rng *rand.Rand, amount, refund float64) any,
) Config {
	rng := rand.New(rand.NewPCG(seed, 2))
	return chain(t, `{name: s, unit: order, label: y, columns: [{name: amount, kind: numeric, max: 1},
		{name: refund, kind: numeric, max: 1}, {name: paid, kind: category, categories: [card, cash]},
		{name: y, `+kind+`}]}`, "amount,refund,paid,y", []int{rows, rows, rows}, func(int, int) string {
		amount, refund := rng.Float64(), rng.Float64()
		return fmt.Sprintf("%.3f,%.3f,%s,%v", amount, refund, [...]string{"card", "cash"}[rng.IntN(2)],
			label(rng, amount, refund))
	})
}

func TestAColumnThatGivesTheLabelAwayIsNamed(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for kind, label := range map[string]func(float64) any{
		"kind: boolean":                      func(x float64) any { return x > .7 },
		"kind: numeric, max: 99":             func(x float64) any { return 50 * x },
		"kind: category, categories: [a, b]": func(x float64) any { return "ab"[int(2*x):][:1] },
	} {
		r := run(t, orders(t, 1, 200, kind, func(_ *rand.Rand, _, x float64) any { return label(x) }))
		var page strings.Builder
		asJSON, err := json.Marshal(r)
		if err != nil || r.WriteHTML(&page) != nil {
			t.Fatal(kind, err)
		}
		for _, shown := range []string{page.String(), string(asJSON)} {
			if !strings.Contains(shown, "relies most on column refund") {
				t.Errorf("%s: no warning in\n%s", kind, shown)
			}
		}
	}
}

func TestAnHonestColumnMattersMostAndAllMetricsAgree(t *testing.T) {
	t.Parallel()
	r := run(t, orders(t, 1, 300, "kind: boolean",
		func(rng *rand.Rand, amount, _ float64) any { return rng.Float64() < amount }))
	if r.Leak != nil || r.Importance[0].Column != "amount" {
		t.Errorf("%+v, %+v", r.Leak, r.Importance)
	}
	for _, m := range r.Models {
		if m.Local.Advantage(r.BestLocal) > 0 {
			t.Errorf("%s alone has %v, the best alone %v", m.Name, m.Local, r.BestLocal)
		}
		for i, n := range m.Nodes {
			rival := r.BestModel.Nodes[i].BestLocal
			if n.Improves != (n.Federated.Advantage(rival) > 0) {
				t.Errorf("%s: %+v against %v", m.Name, n, rival)
			}
		}
	}
	if r.Gain.Value != r.BestModel.Federated.Advantage(r.BestLocal) {
		t.Error(r.Verdict())
	}
}

func TestFewPositiveTestRowsAreExplained(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	rows := 0
	r := run(t, orders(t, 1, 100, "kind: boolean", func(_ *rand.Rand, _, refund float64) any {
		rows++
		return refund > .85 && rows <= 100 // two shops have one class
	}))
	if !strings.Contains(r.Headline(), "test rows of one class") ||
		!strings.Contains(r.ImprovedNote(), "of the 3 nodes") ||
		!strings.HasPrefix(r.ImportanceNote(), "refund") ||
		strings.Contains(r.ImportanceNote(), "possibly none") {
		t.Error(r.Headline(), r.ImprovedNote(), r.ImportanceNote())
	}
}

func TestACoinSeldomPays(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	outcomes := map[Outcome]int{}
	for seed := range uint64(100) {
		outcomes[run(t, orders(t, seed, 333, "kind: boolean",
			func(rng *rand.Rand, _, _ float64) any { return rng.Float64() < .2 })).Outcome]++
	}
	t.Log(outcomes)
	if outcomes[federationBetter]+outcomes[betterForSome] > 5 {
		t.Error("joining pays for more than 5 of 100 files")
	}
}
