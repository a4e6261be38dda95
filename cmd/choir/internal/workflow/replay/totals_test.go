package replay

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/present/metricfmt"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

const linesSchema = `{name: s, unit: line, label: sold, grow: true,
 history: {by: [item, brand], step: 1d, horizon: 3d, totals: true, plans: [offer]},
 columns: [{name: at, kind: time, zone: America/New_York}, {name: item, entity: true},
  {name: brand, entity: true}, {name: price, kind: numeric, max: 9}, {name: offer, kind: boolean},
  {name: sold, kind: numeric, max: 50}]}`

// dateOf counts days from a Monday. The clocks go back on day 34.
func dateOf(day int) string {
	return time.Date(1999, 9, 27+day, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}

// readLines reads 41 days on which 12 items sell 9 - 3 units each, except on Sundays. From day
// `change`, their sales, prices and brands differ.
func readLines(t *testing.T, schema string, change, from int) *File {
	text := "at,item,brand,price,offer,sold\n"
	for day := range 41 {
		for item := 0; item < 12 && day%7 != 6; item++ {
			for _, sold := range []int{9, -3} {
				more := min(day/change, 1) * item
				text += fmt.Sprintf("%s,i%d,b%d,%[3]d,%t,%d\n", dateOf(day), item, more, day%5 == 0, sold+more)
			}
		}
	}
	s, _ := readJob(t, schema, "")
	f, err := Read(Source{File: strings.NewReader(text), Schema: s, Nodes: 2, From: dateOf(from)})
	must(t, err)
	return f
}

func TestQuietShopIsScoredUntilTheFileEnds(t *testing.T) {
	text := "at,item,brand,price,offer,sold,shop\n"
	for day := range 41 {
		text += dateOf(day) + ",tea,b,1,false,9,busy\n"
		if day < 35 {
			text += dateOf(day) + ",tea,b,1,false,1,kiosk\n"
		}
	}
	s, _ := readJob(t, strings.Replace(linesSchema, "grow:", "ignore: [shop], grow:", 1), "")
	f, err := Read(Source{File: strings.NewReader(text), Schema: s, NodesBy: "shop",
		From: dateOf(20)})
	must(t, err)
	for node, own := range f.periods[len(f.periods)-1].totals {
		if n := len(own.queries); n == 0 || own.queries[n-1].Row[0] != dateOf(40) {
			t.Errorf("node %d has no total on the last day", node)
		}
	}
}

func TestTotalsReadNothingAfterTheirOrigin(t *testing.T) {
	const change = 30
	same, changed := readLines(t, linesSchema, 99, 20), readLines(t, linesSchema, change, 20)
	inputs := func(q query) string { return fmt.Sprint(q.Row[:5], q.features, *q.naive) }
	arrived, open := "", 0
	for i, b := range same.periods {
		for k, q := range b.totals[1].queries {
			day := 0
			for dateOf(day) < q.Row[0] {
				day++
			}
			origin := day - int(q.features[0])
			if other := changed.periods[i].totals[1].queries[k]; arrived >= dateOf(origin+1) ||
				(inputs(q) == inputs(other)) != (origin < change) {
				t.Fatalf("the node has %s, and forecasts\n%s\n%s", arrived, inputs(q), inputs(other))
			}
			if day >= 3 { // earlier totals may have no origin
				open++
			}
			if day%7 == 6 || q.Row[5] != "6" || (q.Row[4] == "TRUE") != (day%5 == 0) {
				t.Fatalf("wrong total or plan: %v", q.Row)
			}
		}
		for _, line := range b.arriving(1) {
			arrived = line[0]
		}
	}
	if open != 33*6 || !strings.HasPrefix(arrived, dateOf(38)) {
		t.Errorf("%d totals; the last line to arrive is of %s", open, arrived)
	}
}

const fewTrees = "architecture: {name: trees, trees: 10, depth: 3}"

func TestReplayOfTotals(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(26 * 366 * Day)
		_, job := readJob(t, linesSchema, fewTrees)
		r, err := Run(testseed.Context(t), readLines(t, linesSchema, 99, 33),
			Config{Job: job, Feedback: true})
		must(t, err)
		if r.Rows != 7*12 || r.Feedback || r.Baseline["rmse"] > 1e-3 || r.Served["rmse"] > 1 {
			t.Errorf("%s: %v", r.Summary(), r.MetricRows())
		}
	})
}

func TestReplayScoresTheMix(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(26 * 366 * Day)
		ctx := testseed.Context(t)
		schema, job := readJob(t, linesSchema, fewTrees)
		f := readLines(t, linesSchema, 30, 33)
		p, err := NewPlayer(ctx, schema, f.nodes, Config{Job: job})
		must(t, err)
		defer p.Close()
		must(t, p.Begin(ctx, f.periods[:f.first]))
		scored, err := p.Play(ctx, f.periods[f.first], false)
		must(t, err)
		queries := f.periods[f.first].totals[1].queries
		mixed := false
		for i, a := range scored.answers[1] {
			q := queries[i]
			q.table = nil
			trees, err := p.first.predict(p.table, 1, q)
			must(t, err)
			served := a.by[servedModel].values[0]
			mixed = mixed || served != trees.values[0]
			if first := a.by[frozenModel].values[0]; served != first {
				t.Errorf("%v is served, but the first model says %v", served, first)
			}
		}
		if !mixed {
			t.Error("the replay scores the trees alone")
		}
	})
}

// Sales rise or fall steadily. Smoothing lags behind the last total, and two stumps cannot catch
// up.
func TestFirstForecastIsServedAlthoughItTrailsItsBaseline(t *testing.T) {
	tier.Costly.Require(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(26 * 366 * Day)
		text := "at,item,brand,price,offer,sold\n"
		for day := range 100 {
			for item := range 60 {
				sold := 500 + (item%3-1)*4*day
				text += fmt.Sprintf("%s,i%d,b,1,false,%d\n", dateOf(day), item, sold)
			}
		}
		wide := strings.NewReplacer("max: 50", "max: 999", ", plans: [offer]", "", "3d", "1d")
		schema, job := readJob(t, wide.Replace(linesSchema),
			"architecture: {name: trees, trees: 2, depth: 1}")
		f, err := Read(Source{File: strings.NewReader(text), Schema: schema, Nodes: 2,
			From: dateOf(99)})
		must(t, err)
		ctx := testseed.Context(t)
		p, err := NewPlayer(ctx, schema, f.nodes, Config{Job: job})
		must(t, err)
		defer p.Close()
		for _, batch := range f.periods[:f.first] {
			for node := range f.nodes {
				must(t, p.deliver(ctx, node, batch))
			}
		}
		must(t, p.Retry(ctx, func(ctx context.Context) error { // Submit would release a held model
			_, err := p.Operator().SubmitJob(ctx, job)
			return err
		}))
		run, err := p.Wait(ctx)
		must(t, err)
		standing := metricfmt.StandingOf(run.Status.Standing)
		warning, _ := standing.Warning()
		if run.Release != 1 || run.Status.Held != 0 || !standing.Headline.IsWorse() || warning != "" {
			t.Errorf("release %d, held %d: %v", run.Release, run.Status.Held, standing.Lines())
		}
	})
}

// No period has a Sunday. The overlap of imports must cover it, and must not count a line twice.
func TestNodesKnowTheDaysBetweenImports(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(26 * 366 * Day)
		text := strings.Replace(linesSchema, ", plans: [offer]", "", 1)
		ctx := testseed.Context(t)
		schema, job := readJob(t, text, fewTrees)
		f := readLines(t, text, 99, 33)
		p, err := NewPlayer(ctx, schema, f.nodes, Config{Job: job})
		must(t, err)
		defer p.Close()
		must(t, p.Begin(ctx, f.periods[:f.first]))
		var forecast any
		must(t, p.call(ctx, 1, "/forecast", nil, &forecast))
		if strings.Contains(fmt.Sprint(forecast), "no import covers") {
			t.Error(forecast)
		}
		last := query{Row: Row{dateOf(31), "i11", "", "", "FALSE", ""}}
		served, _, err := p.predict(ctx, 1, []query{last}, false)
		if err != nil || served[0].values[0] < 5 || served[0].values[0] > 7 {
			t.Errorf("the forecast is %v, want 6; error %v", served, err)
		}
	})
}
