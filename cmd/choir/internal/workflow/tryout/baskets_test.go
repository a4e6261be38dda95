package tryout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// receipts returns five orders, at times 0 to 40, for each of 200 customers. A customer has one of
// 20 tastes, and buys three of its ten items each time. An order's lines are scanned so slowly that
// the last is later than the start of the next order.
func receipts() (rows []string) {
	rng := rand.New(rand.NewPCG(1, 2))
	for order := range 1000 {
		customer := order % 200
		for line, item := range rng.Perm(10)[:3] {
			rows = append(rows, fmt.Sprintf("s%d,o%d,c%d,%d,%d,1", customer%3, order, customer,
				order/200*10+6*line, 1+customer%20*10+item))
		}
	}
	return rows
}

func basketConfig(t *testing.T, rows []string) Config {
	return config(t, `{name: receipts, unit: line, label: item, baskets: true, ignore: [shop],
		columns: [{name: order, group: true}, {name: item, kind: id, min: 1, max: 200},
		{name: history, kind: sequence, max: 200, length: 5, of: item, by: customer},
		{name: customer, kind: id, required: true, hashed: true, owner: true},
		{name: at, kind: time, required: true}, {name: units, quantity: true}]}`,
		"shop,order,customer,at,item,units", len(rows), func(i int) string { return rows[i] })
}

func jsonOf(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A node has about one customer of each taste, so only the federation can relate the items.
func TestFederationFindsNewItems(t *testing.T) {
	r := run(t, basketConfig(t, receipts())).Hypothetical
	whole, unseen := r.Slices[0], r.Slices[1]
	if len(r.Models) != 1 || r.Nodes != 10 || r.Rows.Train != 2400 || r.Rows.Test != 600 ||
		whole.Baskets != 200 || r.Slices[2].Baskets != 0 {
		t.Errorf("an order or a customer was divided: %s", jsonOf(t, r))
	}
	if !unseen.wins() || unseen.Local.Primary() > .4 || whole.Baseline != "buy-again" ||
		min(unseen.Federated.Primary(), unseen.Shared.Primary(), unseen.Pooled.Primary()) < .6 ||
		whole.Shared.Primary() == whole.Federated.Primary() {
		t.Error(jsonOf(t, r.Slices))
	}
	backtest := fmt.Sprintf("value: %f, baseline: %f, rows: 200,", whole.Federated.Primary(),
		whole.BuyAgain.Primary())
	if key := string(r.BacktestKey()); !strings.Contains(key, backtest) {
		t.Errorf("no %q in %s", backtest, key)
	}
	var page strings.Builder
	row := fmt.Sprintf("new to the customer</td><td>%v</td><td>%v<", unseen.Federated, unseen.Local)
	if err := r.WriteHTML(&page); err != nil || !strings.Contains(page.String(), row) {
		t.Errorf("no %q in the page: %v", row, err)
	}
}

func TestRowOrderChangesNoBasketMetric(t *testing.T) {
	tier.Long.Require(t)
	shuffled := receipts()
	rand.New(rand.NewPCG(3, 4)).Shuffle(len(shuffled), func(i, j int) {
		shuffled[i], shuffled[j] = shuffled[j], shuffled[i]
	})
	for _, nodesBy := range []string{"", "shop"} {
		a, b := basketConfig(t, receipts()), basketConfig(t, shuffled)
		a.NodesBy, b.NodesBy = nodesBy, nodesBy
		want, got := jsonOf(t, run(t, a).ForJSON()), jsonOf(t, run(t, b).ForJSON())
		if got != want {
			t.Errorf("nodes by %q: got\n%s\nwant\n%s", nodesBy, got, want)
		}
	}
}

// The validation metrics depend on the model and on the data that chooses the weights.
func TestTestBasketsDoNotAffectTraining(t *testing.T) {
	returns := receipts()
	for i := 2400; i < len(returns); i += 2 {
		returns[i] = strings.TrimSuffix(returns[i], "1") + "-9"
	}
	a, b := run(t, basketConfig(t, receipts())), run(t, basketConfig(t, returns))
	a, b = a.Hypothetical, b.Hypothetical
	want, got := jsonOf(t, a.BestModel.Validation), jsonOf(t, b.BestModel.Validation)
	if got != want || got == "{}" || a.Baseline.Primary() == b.Baseline.Primary() {
		t.Errorf("got %s, want %s; the baselines are %v and %v", got, want, a.Baseline, b.Baseline)
	}
}

// Both shops use the same customer and order numbers.
func TestAllModelsPredictTheSameSample(t *testing.T) {
	c := basketConfig(t, receipts())
	c.Files = []File{{Node: "north", Path: c.Files[0].Path}, {Node: "south", Path: c.Files[0].Path}}
	p, err := c.readPurchases()
	if err != nil {
		t.Fatal(err)
	}
	b := &basketTrial{trial: trial{Config: c}, shopLog: p}
	b.job.Repeats = true
	if err := errors.Join(b.split(&Result{}, 50), b.run(t.Context())); err != nil {
		t.Fatal(err)
	}
	if served := slices.Concat(b.served...); len(served) != 50 || len(b.central) != 50 {
		t.Errorf("%d federated and %d pooled outcomes, want 50", len(served), len(b.central))
	}
}

func TestLabelDelayLeavesOutNewestBaskets(t *testing.T) {
	var rows []string
	for i := range 100 {
		rows = append(rows, fmt.Sprintf("s,,c%d,2025-03-1%d,1,1", i%10, i/10))
	}
	c := basketConfig(t, rows)
	c.Schema.LabelDelay = "36h"
	if got := run(t, c).Rows; got.Immature != 20 || got.Train+got.Test != 80 {
		t.Errorf("%+v", got)
	}
}

// A draft of very many items forgets the rarest, but a node stores their rows.
func TestRowsOfUnlistedItemsCountAsOnANode(t *testing.T) {
	c := basketConfig(t, receipts())
	var items []string
	for item := 1; item <= 200; item++ {
		items = append(items, fmt.Sprint(item))
	}
	result := func(listed []string) *Result {
		table := *c.Schema
		table.Columns = slices.Clone(table.Columns)
		table.Grow = true
		schemas.SetList(&table, table.LabelColumn(), listed)
		c.Schema = table.WithoutKeys()
		if c.JobSchema == nil {
			c.JobSchema = c.Schema
		}
		return run(t, c)
	}
	got := result(items[:100])
	want := result(items)
	if got.Rows != want.Rows || jsonOf(t, got.BestModel) != jsonOf(t, want.BestModel) {
		t.Errorf("got rows %+v and NDCG %v; want %+v and %v", got.Rows,
			got.BestModel.Federated.Primary(), want.Rows, want.BestModel.Federated.Primary())
	}
}

func TestUnusablePurchaseLogs(t *testing.T) {
	for want, rows := range map[string][]string{"the rows form 20": receipts()[:60],
		"too few distinct times": receipts()[:600]} {
		if _, err := Run(t.Context(), basketConfig(t, rows)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Run(ctx, basketConfig(t, receipts())); !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted run returns %v", err)
	}
}

func TestReusedReceiptNumbersAreSeparateBaskets(t *testing.T) {
	var rows []string
	for i := range 1000 {
		rows = append(rows, fmt.Sprintf("s,o1,c%d,2026-0%d-01,%d,1", i%200, 1+i/200, 1+i%170))
	}
	if r := run(t, basketConfig(t, rows)); r.Rows.Test != 200 || r.Slices[0].Baskets != 200 {
		t.Errorf("want the last month's 200 baskets: %s", jsonOf(t, r))
	}
}
