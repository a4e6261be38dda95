package tryout

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/internal/usererr"
)

func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in\n%s", part, text)
		}
	}
}

func pageOf(t *testing.T, r *Result) string {
	t.Helper()
	var page strings.Builder
	if err := r.WriteHTML(&page); err != nil {
		t.Fatal(err)
	}
	return page.String()
}

// The noise has a deviation of 1, and the label one of √(100/12 + 1) = 3.06.
func TestOneShopIsComparedWithTheBaseline(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	noise := rand.New(rand.NewPCG(3, 4))
	c := parcels(t, 800, func(kg float64, _ int) float64 { return kg + noise.NormFloat64() })
	c.NodesBy = ""
	r := run(t, c)
	j := r.ForJSON()
	served := j.Served.Metrics.Primary()
	if r.Nodes != 1 || math.Abs(served-1) > .2 || math.Abs(j.Served.Baseline.Primary()-3.06) > .3 ||
		j.Nodes != 10 || len(j.Models[0].Nodes) != 10 || j.Best != r.Best || j.Gain.Value > 1 {
		t.Error(jsonOf(t, j))
	}
	r.Split.Newest, r.Unconfirmed, r.Columns = true, []string{"kg"}, [][]string{{"column"}, {"<kg>"}}
	wantIn(t, r.Verdict(), "The model is better than the baseline: RMSE", "only if kg is known")
	wantIn(t, string(r.BacktestKey()), fmt.Sprintf("value: %f,", served), `verdict: "better"`)
	wantIn(t, pageOf(t, r), "hypothetical federation of 10 nodes", "only if kg is", "&lt;kg&gt;</td>")
}

func TestOneShopServesThePooledRecommender(t *testing.T) {
	r := run(t, basketConfig(t, receipts()))
	pooled := r.Hypothetical.BestModel.Pooled.Primary()
	if math.Abs(r.BestModel.Federated.Primary()-pooled) > .02 || !r.BestModel.Job.Personalises() ||
		strings.Contains(r.Verdict(), "local") || r.Nodes != 1 {
		t.Error(r.Table(), pooled, r.Verdict())
	}
	wantIn(t, r.Headline(), "The model is better than the baseline for")
}

func TestOneShopNeedsNoHypotheticalFederation(t *testing.T) {
	var rows []string
	for i := range 40 {
		rows = append(rows, fmt.Sprintf("s,,c,%d,1,1", i))
	}
	r, err := Run(t.Context(), basketConfig(t, rows))
	if err != nil {
		t.Fatal(err)
	}
	wantIn(t, jsonOf(t, r.ForJSON()), `"served":{"best":"baskets"`, `"nodes":0`, "one customer")
	wantIn(t, pageOf(t, r), "too few test rows")
}

func TestTheCaveatStartsWithTheMostImportantInput(t *testing.T) {
	f, err := loadFleet(config(t, `{name: s, unit: row, label: y, columns: [{name: at, kind: time},
		{name: wd, of: at, part: weekday}, {name: x, kind: boolean}, {name: y, kind: boolean}]}`,
		"at,x,y", 50, func(i int) string { return fmt.Sprintf("%s,1,%d", day(i), i%2) }))
	if err != nil {
		t.Fatal(err)
	}
	r := Result{BestModel: &Model{scorer: scorer{data: f.data}},
		Importance: []Importance{{"wd", 2}, {"x", 1}}, Unconfirmed: strings.Fields("a b c d x e at")}
	wantIn(t, r.Caveat(), "only if at, x, a, b, c and 2 more are known")
}

func TestATimeOfDayDoesNotOrderRows(t *testing.T) {
	for layout, ordered := range map[string]bool{"15:%02d:14": false, "3:%02d PM": false,
		"547%02d": true, "2026-03-01 15:%02d": true} {
		f, err := loadFleet(config(t, `{name: s, unit: row, label: y, columns: [{name: at, kind: time},
			{name: x, kind: boolean}, {name: y, kind: boolean}]}`, "at,x,y", 60,
			func(i int) string { return fmt.Sprintf(layout+",1,%d", i, i%2) }))
		if err != nil || f.testSplit.Newest != ordered || f.whole.testSplit.Newest != ordered {
			t.Errorf("%s: want ordered %v; error %v", layout, ordered, err)
		}
	}
}

func TestALabelOfIDsIsRefusedWithAFlag(t *testing.T) {
	for _, kind := range []string{"id", "numeric"} {
		_, err := Run(t.Context(), config(t, `{name: s, unit: row, label: y, columns: [
			{name: x, kind: `+kind+`, min: 1, max: 99}, {name: y, kind: id, min: 1, max: 99}]}`, "x,y", 60,
			func(i int) string { return fmt.Sprint(1+i, ",", 1+i) }))
		var hinted *usererr.Hinted
		if !errors.As(err, &hinted) || !strings.HasPrefix(err.Error(), "label y holds ids") {
			t.Fatal(err)
		}
		wantIn(t, hinted.Hint, `--kind "y=numeric"`, "--baskets")
	}
}

func TestAnInputThatRecommendersCannotReadIsNamed(t *testing.T) {
	_, err := Run(t.Context(), config(t, `{name: log, unit: purchase, label: item, columns: [
		{name: who, kind: id, min: 1, max: 99, owner: true, required: true}, {name: x, kind: boolean},
		{name: at, kind: time, required: true}, {name: item, kind: id, min: 1, max: 9},
		{name: history, kind: sequence, of: item, by: who, length: 3, max: 9}]}`, "who,x,at,item", 60,
		func(i int) string { return fmt.Sprintf("%d,1,%d,%d", 1+i%7, i, 1+i%9) }))
	wantIn(t, fmt.Sprint(err), "column x cannot be an input when recommending item")
}
