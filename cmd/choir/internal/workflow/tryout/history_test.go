package tryout

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// risingSales returns 50 days of two shops with the same six items. Each series rises by 1 per day.
func risingSales(t *testing.T, horizon int) Config {
	c := chain(t, fmt.Sprintf(`{name: s, unit: row, label: sales,
		history: {by: [item], horizon: %dd, step: 1d}, columns: [{name: at, kind: time},
		{name: offer, kind: boolean}, {name: item, entity: true},
		{name: sales, kind: numeric, max: 9999}]}`, horizon), "at,offer,item,sales", []int{300, 300},
		func(shop, i int) string {
			return fmt.Sprintf("%s,%v,i%d,%d", strings.ReplaceAll(day(i/6), "-", ""), i%5 == 0, i%6,
				100*shop+1000*(i%6)+i/6)
		})
	c.Schema = c.Schema.WithoutKeys()
	return c
}

func valueOf(s *schemas.Schema, r *record, column string) float64 {
	at, _ := s.Place(column)
	return r.row[at]
}

func TestFeaturesAndBaselinesReadOneNodeAtTheHorizon(t *testing.T) {
	for horizon, season := range map[int]float64{1: 7, 7: 7, 8: 14} {
		c := risingSales(t, horizon)
		f, err := loadFleet(c)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := len(f.data.TrainRows)+len(f.data.ValidationRows), 12*(41-horizon); got != want {
			t.Errorf("horizon %d: %d rows train, want %d", horizon, got, want)
		}
		for i, r := range f.nodes[1].testRecords {
			naive := f.evaluated[1].naive[i]
			sales := valueOf(c.Schema, r, "sales")
			known := sales - float64(horizon)
			if valueOf(c.Schema, r, "item_mean_7") != known-3 ||
				naive.Means[0] != known || naive.Means[2] != known-3 || naive.Seasonal != sales-season {
				t.Fatalf("horizon %d: row %v has the forecasts %v", horizon, r.row, naive)
			}
		}
	}
}

// Each of ten terminals has one payment a day. Those of every fourth day have no label.
func TestEventsWithoutALabelCountAndEntitiesStayTogether(t *testing.T) {
	for delay, noGap := range map[string]bool{"5d": false, "40d": true} {
		c := config(t, `{name: s, unit: row, label: y, labelDelay: `+delay+`, history: {by: [till]},
			columns: [{name: at, kind: time}, {name: till, entity: true},
			{name: n, kind: numeric, max: 99}, {name: y, kind: boolean}]}`, "at,till,n,y", 800,
			func(i int) string {
				return fmt.Sprintf("%s,t%d,%d,%s", day(i/10), i%10, i/10, []string{"", "0", "1", "0"}[i/10%4])
			})
		c.Schema = c.Schema.WithoutKeys()
		f, err := loadFleet(c)
		if err != nil {
			t.Fatal(err)
		}
		if s := f.testSplit; s.NoGap != noGap || (s.GapRows == 0) != noGap {
			t.Errorf("delay %s: %+v", delay, s)
		}
		nodes := map[float64]string{}
		for _, n := range f.nodes {
			for _, r := range append(n.trainVal, n.testRecords...) {
				till := valueOf(c.Schema, r, "till")
				if valueOf(c.Schema, r, "till_rows_all") != valueOf(c.Schema, r, "n") ||
					nodes[till] != "" && nodes[till] != n.name {
					t.Fatalf("row %v is on %s, and its terminal on %q", r.row, n.name, nodes[till])
				}
				nodes[till] = n.name
			}
		}
	}
}

// The 40 days before the test rows leave room for a horizon of 3 days, but not of 35.
func TestAPeriodWithoutRoomForTheGapHasNoVerdict(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for horizon, tooShort := range map[int]bool{3: false, 35: true} {
		r := run(t, risingSales(t, horizon))
		if (r.Outcome == tooFewRows) != tooShort || (r.BacktestKey() == nil) != tooShort ||
			strings.Contains(r.Verdict(), "Export a longer period") != tooShort {
			t.Errorf("horizon %d: %s, with the backtest %q", horizon, r.Verdict(), r.BacktestKey())
		}
	}
}

func TestTheResultShowsWhatHistoryGains(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	r := run(t, risingSales(t, 3))
	if !r.History.Gain.ClearlyAbove() || r.Leak != nil || r.Importance[0].Column != "history of item" {
		t.Errorf("%s; leak %v; importance %v", r.HistoryNote(), r.Leak, r.Importance)
	}
	if r.History.Without.Primary() > 200 { // items differ by 1,000
		t.Errorf("the model without history does not know the item: %s", r.HistoryNote())
	}
	// The last known value is 3 too low, and the test rows average 50 + 2500 + 44.5.
	if f := r.Series.Forecasts[2]; f.Name != "moving average" || math.Abs(*f.WAPE-3/2594.5) > 2e-5 ||
		r.Baseline.Primary() != f.Metrics.Primary() {
		t.Errorf("%s has WAPE %v; the baseline has RMSE %v", f.Name, *f.WAPE, r.Baseline)
	}
	var out strings.Builder
	if err := r.WriteHTML(&out); err != nil {
		t.Fatal(err)
	}
	if err := json.NewEncoder(&out).Encode(r); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Forecasts 3d ahead", "<td>seasonal naive", "with the history of",
		"<td>exponential smoothing", `"wape":`, `"without":{"`, `"by":["item"]`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the report and the JSON lack %s", want)
		}
	}
	r.History.Gain = &Gain{Value: -2, Low: new(-3.), High: new(-1.)}
	if !strings.Contains(r.HistoryNote(), "--history none") {
		t.Error(r.HistoryNote())
	}
}

// Demand grows by 2 % a day, so the test rows lie far above all training rows of their item.
func TestTreesFollowATrend(t *testing.T) {
	tier.Long.Require(t)
	c := chain(t, `{name: s, unit: row, label: sales, history: {by: [item], horizon: 1d, step: 1d},
		columns: [{name: at, kind: time}, {name: offer, kind: boolean}, {name: item, entity: true},
		{name: sales, kind: numeric, max: 9999}]}`, "at,offer,item,sales", []int{600, 600},
		func(shop, i int) string {
			offer := i / 6 % 7 / 6
			sales := float64((10+shop)*(1+i%6)*(1+offer)) * math.Pow(1.02, float64(i/6))
			return fmt.Sprintf("%s,%d,i%d,%.1f", day(i/6), offer, i%6, sales)
		})
	c.Schema = c.Schema.WithoutKeys()
	r, err := Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	rmse := map[string]float64{}
	for _, f := range r.Series.Forecasts {
		rmse[f.Name] = f.Metrics.Primary()
	}
	// Smoothing suits this noiseless weekly pattern, so trees need to beat only the other baselines.
	if r.Best != "trees" || !(rmse["trees"] < min(rmse["moving average"], rmse["seasonal naive"])/2) ||
		r.Baseline.Primary() != rmse["exponential smoothing"] {
		t.Errorf("the best model is %s, and the baseline has RMSE %v: %v", r.Best, r.Baseline, rmse)
	}
}
