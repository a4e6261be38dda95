package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

const purchasesSchema = `{name: purchases, unit: purchase, label: item, ignore: [day], columns: [
  {name: customer, kind: id, hashed: true, owner: true, required: true},
  {name: at, kind: time, required: true},
  {name: history, kind: sequence, length: 2, max: 80, of: item, by: customer},
  {name: item, kind: id, min: 1, max: 80, required: true}]}`

// replayPurchases replays rows on two nodes.
func replayPurchases(t *testing.T, rows, from, keys string, feedback bool) *Result {
	t.Helper()
	schema, job := readJob(t, purchasesSchema, keys)
	f, err := Read(Source{File: strings.NewReader("day,customer,at,item\n" + rows), Schema: schema,
		Time: "day", From: from, Nodes: 2})
	must(t, err)
	r, err := Run(testseed.Context(t), f, Config{Job: job, Feedback: feedback})
	must(t, err)
	return r
}

// Each item of a basket is 1 to 8 places after the previous item in the catalogue, and from day 6
// onwards 1 to 8 places before it. Counts over all rows would keep recommending the old pattern,
// yet have the lower cross entropy.
func TestARecommenderFollowsATasteThatSwitches(t *testing.T) {
	tier.Long.Require(t)
	const switches, baskets, size = 6, 60, 6
	rng, rows := rand.New(rand.NewPCG(1, 1)), &strings.Builder{}
	for basket := range (switches + 3) * baskets {
		day, item := basket/baskets, rng.IntN(80)
		for i := range size {
			fmt.Fprintf(rows, "%d,c%d,%d,%d\n", day, basket, 900_000_000+basket*size+i, item+1)
			step := 1 + rng.IntN(8)
			if day >= switches {
				step = 80 - step
			}
			item = (item + step) % 80
		}
	}
	synctest.Test(t, func(t *testing.T) {
		r := replayPurchases(t, rows.String(), "5", "recommend: counts", false)
		const key = "hr@10"
		before, at, after := r.Periods[0], r.Periods[1], r.Periods[3]
		if before.Served[key] < .6 || before.Baseline[key] > .2 || at.Served[key] > .4 ||
			after.Served[key] < .5 || after.First[key] > .4 {
			t.Errorf("%v before the switch, %v on its day, and %v after two runs: %q",
				before.Formatted(key), at.Formatted(key), after.Formatted(key), at.Plans)
		}
	})
}

// Everybody buys items 1 to 20 in order. On day 1, a new customer does so too, and then buys item 1
// again. By then item 1 has dropped out of the history, and the node has not stored that purchase.
func TestWhatACustomerHasIsOfferedOnlyWithRepeats(t *testing.T) {
	tier.Long.Require(t)
	rows := &strings.Builder{}
	for i := range 21 * 20 {
		fmt.Fprintf(rows, "%d,c%d,%d,%d\n", i/400, i/20, 900_000_000+i, 1+i%20)
	}
	rows.WriteString("1,c20,900001000,1\n")
	for keys, repeated := range map[string]int{"": 1, "repeats: true": 0} {
		synctest.Test(t, func(t *testing.T) {
			r := replayPurchases(t, rows.String(), "1", "recommend: counts\n"+keys, true)
			// All items are equally popular, so the baseline recommends the first ten that it is
			// allowed to.
			trivial := map[int]float64{1: 1, 0: scorecard.Round(11. / 21)}[repeated]
			if r.FirstRows != 400 || r.Rows != 21 || r.Repeated != repeated ||
				r.Served["hr@10"] < .9 || r.Served["ndcg@10"] != r.First["ndcg@10"] ||
				math.Abs(r.Baseline["hr@10"]-trivial) > 1e-9 {
				t.Errorf("%q: %s; %s; %v", keys, r.Summary(), r.UnscoredNote(), r.MetricRows())
			}
		})
	}
}
