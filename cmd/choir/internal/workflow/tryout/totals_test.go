package tryout

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/totals"
	"choir.example/internal/eval/nodesample"
	"choir.example/internal/testutil/tier"
)

// dailyLines returns one file. sell returns a day's lines as shop,item,offer,quantity.
func dailyLines(t *testing.T, days int, sell func(day int) []string) Config {
	var lines []string
	for d := range days {
		for _, line := range sell(d) {
			lines = append(lines, day(d-730)+","+line)
		}
	}
	c := config(t, `{name: s, unit: line, label: quantity, grow: true, ignore: [shop], splitBy: 1d,
		history: {by: [item], horizon: 7d, step: 1d, totals: true, plans: [offer]},
		columns: [{name: at, kind: time}, {name: item, entity: true}, {name: offer, kind: boolean},
		{name: quantity, kind: numeric, max: 999}]}`, "at,shop,item,offer,quantity", len(lines),
		func(i int) string { return lines[i] })
	c.Schema = c.Schema.WithoutKeys()
	return c
}

// risingLines gives item k of each shop the total 10k + day, after a return of 3.
func risingLines(day int) (lines []string) {
	for i := range 16 {
		head := fmt.Sprintf("s%d,<i%d>,0,", i/8, i%8)
		lines = append(lines, fmt.Sprint(head, 10*(i%8)+day+3), head+"-3")
	}
	return lines
}

func mustLoad(t *testing.T, c Config) *fleet {
	t.Helper()
	f, err := loadFleet(c)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestQuietShopHasTheStepsOfTheWholeFile(t *testing.T) {
	c := dailyLines(t, 60, func(day int) []string {
		if day < 55 {
			return []string{"busy,tea,0,9", "kiosk,tea,0,1"}
		}
		return []string{"busy,tea,0,9"}
	})
	c.NodesBy = "shop"
	tables, _, _, err := c.sumLines()
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range tables {
		if got := table.Census().Known; got != 60 {
			t.Errorf("a shop has %d known days, want 60", got)
		}
	}
}

func TestNoForecastOfTotalsStartsInTheTrainingPeriod(t *testing.T) {
	for nodesBy, shops := range map[string]float64{"": 2, "shop": 1} {
		c := dailyLines(t, 60, risingLines)
		c.NodesBy = nodesBy
		f := mustLoad(t, c)
		for _, n := range slices.Concat(f.evaluated, f.deployed().evaluated) {
			trained := slices.Max(timesOf(n.trainVal))
			if gap := slices.Min(timesOf(n.testRecords)) - trained; gap != 86400 {
				t.Errorf("the test rows start %v s after the training rows", gap)
			}
			for i, r := range n.testRecords {
				lead := valueOf(c.Schema, r, "item_lead")
				if r.time-86400*lead < trained ||
					n.naive[i].Means[0] != valueOf(c.Schema, r, "quantity")-shops*lead {
					t.Fatalf("row %v has the forecasts %v", r.row, n.naive[i])
				}
			}
		}
		last := f.deployed().data.TestRows
		if last[len(last)-1].Label(c.Schema) != float32(shops)*129 {
			t.Errorf("the last total is %v", last[len(last)-1])
		}
	}
}

func TestLinesOfOneUnitWithAPauseAndAShortShop(t *testing.T) {
	c := dailyLines(t, 150, func(day int) []string {
		switch {
		case day < 3:
			return []string{"a,old,0,1"}
		case day == 149:
			return []string{"a,i1,0,1", "b,x,0,1", "b,y,0,1", "b,z,0,1"}
		case day >= 20 && day < 40:
			return nil
		}
		return []string{fmt.Sprintf("a,i%d,0,1", day%2)}
	})
	c.NodesBy = "shop"
	f := mustLoad(t, c)
	f.totals.add("c", totals.Census{Unfinished: "2024-05-01"}, 0)
	for _, want := range []string{"133 lines", "of 6 series", "cover (20)", "1 series stopped",
		"unfinished: 2024-05-01 (c)"} {
		if !strings.Contains(f.totals.Note(), want) {
			t.Errorf("%q lacks %q", f.totals.Note(), want)
		}
	}
	if f.testSplit.From == "" || !slices.Equal(f.testSplit.SkippedNodes, []string{"b"}) {
		t.Errorf("%+v", f.testSplit)
	}
}

func TestTooFewStepsAreRefused(t *testing.T) {
	for days := range 3 {
		_, err := loadFleet(dailyLines(t, days, risingLines))
		if !strings.Contains(fmt.Sprint(err), fmt.Sprint(days, " complete step")) {
			t.Errorf("%d days: %v", days, err)
		}
	}
}

func TestAPlanIsShuffledWithItsChangeAndTheLevelWithItsScale(t *testing.T) {
	s := dailyLines(t, 0, nil).Schema
	for column, k := range map[string]int{"item_offer_change": 0, "item_level": 1, "item_scale": 1} {
		if at, _ := s.Place(column); !slices.Contains(inputsOf(s)[k].places, at) {
			t.Errorf("%s is not shuffled with %s", column, inputsOf(s)[k].name)
		}
	}
}

func TestTotalsAreScoredByLeadAndPlotted(t *testing.T) {
	tier.Long.Require(t)
	c := dailyLines(t, 60, risingLines)
	c.NodesBy = "shop"
	r := run(t, c)
	by := r.Series.ByLead
	// Of 11 test days, the last 5 lie a whole horizon after the training rows.
	if len(r.Models) != 1 || r.Best != "trees" || by.Totals != 5*16 || len(by.Forecasts[0].RMSE) != 7 {
		t.Fatalf("%s: %+v", r.Best, by)
	}
	const shown = "mix with trees"
	if r.Table()[1][0] != shown || by.Table()[1][0] != shown || by.Chart().Lines[0].Name != shown ||
		!strings.Contains(r.Reason(), shown) || r.Display(by.Forecasts[1].Name) != by.Table()[2][0] {
		t.Error(r.Table(), by.Table(), r.Reason())
	}
	for i, rmse := range by.Forecasts[1].RMSE { // the last total is 1 too low for each step
		if math.Abs(rmse-float64(1+i)) > .02 {
			t.Errorf("lead %d: the moving average has RMSE %v", 1+i, rmse)
		}
	}
	top := r.largestSeries[0]
	if f := top.Lines[0]; len(r.largestSeries) != 6 || len(f.High) != 7 ||
		!strings.HasSuffix(top.Title, ": <i7>") ||
		math.Abs(f.Y[6]-129) > 9 || !strings.HasSuffix(top.XLabel, "from "+day(53-730)) {
		t.Errorf("%+v", top)
	}
	var page strings.Builder
	if err := r.WriteHTML(&page); err != nil || !strings.Contains(page.String(), "&lt;i7&gt;") {
		t.Error("the report does not name the largest item: ", err)
	}
	if text, err := json.Marshal(r.ForJSON()); !strings.Contains(string(text), `"by_lead":{`) {
		t.Error(string(text), err)
	}
}

func TestCompareReleaseOfTotals(t *testing.T) {
	tier.Long.Require(t)
	c := dailyLines(t, 60, risingLines)
	f := mustLoad(t, c).deployed()
	trial, err := newTrial(c, f, candidates(f.data)[0])
	if err == nil {
		err = trial.runFederation(t.Context(), withNodeColumn(trial.data, f.nodes))
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &nodesample.Sample{Splits: [...]nodesample.Rows{{Rows: f.data.TrainRows},
		{Rows: f.data.ValidationRows}, {Rows: f.data.TestRows, Naive: f.evaluated[0].naive}}}
	if s.Release, err = trial.federated.model.Encode(); err != nil {
		t.Fatal(err)
	}
	r, err := CompareRelease(t.Context(), s, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	if err := r.WriteHTML(&page); err != nil || r.Failed != nil || len(r.Release.Local) != 1 ||
		!strings.Contains(page.String(), "by item. Each test row is forecast up to 7d ahead") {
		t.Error(err, r.Failed, r.ReleaseTable(), r.SplitNotes())
	}
}
