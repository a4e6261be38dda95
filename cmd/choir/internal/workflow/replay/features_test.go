package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

func salesSchema(by, horizon string) string {
	return `{name: s, unit: row, label: sales, grow: true, history: {by: [` + by + `], step: 1d, horizon: ` +
		horizon + `}, columns: [{name: at, kind: time}, {name: item, entity: true},
		{name: sales, kind: numeric, min: -500, max: 500}]}`
}

// readSales reads a random walk for each item, whose steps have a standard deviation of 1.
func readSales(t *testing.T, schema string, items, days int, every string) *File {
	rng, text := rand.New(rand.NewPCG(1, 1)), "at,item,sales\n"
	for item := range items {
		sales := 0.0
		for day := range days {
			sales += rng.NormFloat64()
			at := time.Date(1999, 1, 1+day, 0, 0, 0, 0, time.UTC)
			text += fmt.Sprintf("%s,i%d,%.2f\n", at.Format(time.DateOnly), item, sales)
		}
	}
	s, _ := readJob(t, schema, "")
	f, err := Read(Source{Name: "sales.csv", File: strings.NewReader(text), Schema: s, Every: every})
	must(t, err)
	return f
}

// The best forecast of a random walk one step ahead has an RMSE of 1. A history that ends with the
// last period would give much more, and one that leaks much less.
func TestReplayOfAForecast(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(26 * 366 * Day)
		schema := salesSchema("item", "1d")
		_, job := readJob(t, schema, "")
		r, err := Run(testseed.Context(t), readSales(t, schema, 60, 50, "40d"), Config{Job: job})
		must(t, err)
		served, first, baseline := r.Served["rmse"], r.First["rmse"], r.Baseline["rmse"]
		// The strongest baseline is the last value. The mean of seven has an RMSE of √(20/7).
		if min(served, first) < 0.9 || max(served, first) > math.Sqrt(20./7) ||
			math.Abs(baseline-1) > .1 || r.AgainstBaseline != scorecard.NotBetter {
			t.Errorf("RMSE: served %.2f, first model %.2f, moving average %.2f", served, first, baseline)
		}
	})
}

func TestASingleSeriesStaysOnOneNode(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(26 * 366 * Day)
		schema := salesSchema("node", "1d")
		_, job := readJob(t, schema, "rounds: 3")
		r, err := Run(testseed.Context(t), readSales(t, schema, 1, 300, "200d"), Config{Job: job})
		must(t, err)
		if r.Nodes != 1 || r.Rows != 100 {
			t.Errorf("%d nodes predicted %d rows", r.Nodes, r.Rows)
		}
	})
}

func TestRowsWithinTheHorizonDoNotTrain(t *testing.T) {
	f := readSales(t, salesSchema("item", "3d"), 8, 20, "1d")
	// The model that forecasts 10 January has the rows that arrived on the 9th.
	if rows := f.periods[8].arriving(0); len(rows) != 2 || !strings.HasPrefix(rows[0][0], "1999-01-07") {
		t.Errorf("%v arrive on %s", rows, f.periods[8].Name)
	}
}
