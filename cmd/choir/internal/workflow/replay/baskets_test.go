package replay

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

func basketsSchema() string {
	var items []string
	for i := range 60 {
		items = append(items, fmt.Sprint("i", i))
	}
	return `{name: orders, unit: line, label: item, baskets: true, grow: true, ignore: [shop], columns: [
  {name: order, group: true}, {name: customer, owner: true, required: true},
  {name: at, kind: time, required: true}, {name: units, quantity: true},
  {name: status, oneOf: [cancelled], cancelled: true},
  {name: history, kind: sequence, length: 5, max: 60, of: item, by: customer},
  {name: item, kind: id, required: true, categories: [` + strings.Join(items, ", ") + "]}]}"
}

// orderLines returns six days on which 30 customers buy their own two items, at alternating shops.
// On day 5, they buy only an item that the schema lacks. Other items are cancelled or returned.
func orderLines() (lines []string) {
	for day := 1; day <= 6; day++ {
		for c := range 30 {
			add := func(order string, item, units int, status string) {
				lines = append(lines, fmt.Sprintf("%s%d-%d,c%d,2026-03-0%d,s%d,i%d,%d,%s\n", order, day, c, c,
					day, (c+day)%2, item, units, status))
			}
			if day == 5 {
				add("o", 99, 1, "paid")
			} else {
				add("o", c, 1, "paid")
				add("o", c+30, 2, "paid")
			}
			add("o", (c+1)%60, 1, "cancelled")
			add("o", (c+2)%60, 1, "paid")
			add("r", (c+2)%60, -1, "paid")
		}
	}
	return lines
}

func replayOrders(t *testing.T, lines []string, nodesBy, keys string, feedback bool) (r *Result) {
	synctest.Test(t, func(t *testing.T) {
		schema, job := readJob(t, basketsSchema(), keys)
		text := "order,customer,at,shop,item,units,status\n" + strings.Join(lines, "")
		f, err := Read(Source{File: strings.NewReader(text), Schema: schema, From: "2026-03-04",
			Nodes: 2, NodesBy: nodesBy})
		must(t, err)
		r, err = Run(testseed.Context(t), f, Config{Job: job, Feedback: feedback})
		must(t, err)
	})
	return r
}

func TestBasketsAreScoredOnWhatTheNodeKnew(t *testing.T) {
	tier.Long.Require(t)
	const ndcg = "ndcg@10"
	r := replayOrders(t, orderLines(), "shop", "", false)
	// A customer on two nodes would have a short history, and a cancelled item would be new.
	if *r.Baskets != (BasketCounts{All: 90, New: 30}) || r.Rows != 420 || r.FirstRows != 450 ||
		r.FailedRuns > 0 {
		t.Errorf("%v; %s; %v", r.Baskets, r.Summary(), r.Failures())
	}
	if p := r.Periods[0]; p.Served[ndcg] != 1 || p.BuyAgain[ndcg] != 1 || p.Baseline[ndcg] > .5 ||
		!maps.Equal(p.Served, p.First) {
		t.Errorf("a usual day has %v", p.bySource())
	}
	for _, metrics := range r.Periods[1].bySource() {
		if x, known := metrics["new_ndcg@10"]; !known || x+metrics[ndcg] != 0 {
			t.Errorf("an item was recommended before its first sale: %v", metrics)
		}
	}
}

func TestBasketScoresIgnoreHowRowsArrive(t *testing.T) {
	tier.Long.Require(t)
	lines, rng := orderLines(), rand.New(rand.NewPCG(1, 1))
	for c := range 30 { // These orders reveal whether the cancellations reached the nodes.
		for _, item := range []int{c + 1, c + 2, rng.IntN(60)} {
			lines = append(lines, fmt.Sprintf("x%d,c%d,2026-03-06,s0,i%d,1,paid\n", c, c, item))
		}
	}
	want := replayOrders(t, lines, "", "", false).bySource()
	rng.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	if got := replayOrders(t, lines, "", "", false).bySource(); !slices.EqualFunc(got, want, maps.Equal) {
		t.Errorf("shuffled rows give %v, want %v", got, want)
	}
	// Feedback has its own split, which can change the releases after the first.
	got := replayOrders(t, lines, "", "", true).bySource()
	if !slices.EqualFunc(got[1:], want[1:], maps.Equal) {
		t.Errorf("feedback gives %v, want %v", got, want)
	}
}

func TestSequenceModelsAreScoredOnRows(t *testing.T) {
	tier.Long.Require(t)
	r := replayOrders(t, orderLines(), "", "recommend: counts\nrecency: 0.5", false)
	if r.Baskets != nil || r.Metric != "hr@10" {
		t.Errorf("a sequence model has %v and %s", r.Baskets, r.Metric)
	}
}
