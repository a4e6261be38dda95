package replay

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

func TestMeanRatioByHand(t *testing.T) {
	for _, c := range []struct {
		kind        schemas.Kind
		labels      []string
		predictions [2]float64
		want        float64 // 0: there is none
		warns       bool
	}{
		{schemas.Boolean, []string{"TRUE", "FALSE"}, [2]float64{.2, .05}, .25, true},
		{schemas.Boolean, []string{"FALSE", "FALSE"}, [2]float64{.2, .05}, 0, false},
		{schemas.Numeric, []string{"1", "9"}, [2]float64{4, 7}, 1.1, false},
	} {
		s, r := &scorer{kind: c.kind, calibration: true}, Result{Periods: []*Period{{}}}
		predictions := []prediction{{values: c.predictions[:1]}, {values: c.predictions[1:]}}
		s.observe(c.labels)
		r.add(s, make([]query, 2), c.labels, predictions, predictions)
		r.summarise(s)
		r.metrics = s.reported()
		got, known := r.Served["mean_ratio"]
		if known != (c.want > 0) || math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%v: %v, want %v", c.labels, r.Served, c.want)
		}
		for _, shown := range tableAndPage(t, &r) {
			if strings.Contains(shown, "answers are 0.25 times the labels") != c.warns {
				t.Errorf("%v: want a warning %v in %s", c.labels, c.warns, shown)
			}
		}
	}
}

func tableAndPage(t *testing.T, r *Result) []string {
	t.Helper()
	var table, page strings.Builder
	must(t, r.Print(&table))
	must(t, r.WriteHTML(&page))
	return []string{table.String(), page.String()}
}

func TestAPrivateJobShowsItsCalibration(t *testing.T) {
	tier.Long.Require(t)
	var rows strings.Builder
	for i, line := range strings.Split(strings.TrimSpace(visits(3, "yes", "no")), "\n") {
		id := fmt.Sprint(i)
		if i == 0 {
			id = "id"
		}
		fmt.Fprintf(&rows, "%s,%s\n", id, line)
	}
	public := filepath.Join(t.TempDir(), "public.csv")
	must(t, os.WriteFile(public, []byte(rows.String()), 0o600))
	private := "privacy: {protect: example, epsilon: 8}\nwindow: 30d\nvalidation: " + public
	for keys, want := range map[string]bool{private: true, "": false} {
		synctest.Test(t, func(t *testing.T) {
			schema, job := readJob(t, "{name: visits, unit: visit, label: y, ignore: [day], "+
				"columns: [{name: id, key: true}, {name: x, kind: numeric, max: 1}, "+
				"{name: y, required: true, kind: boolean}]}", "rounds: 2\n"+keys)
			f, err := Read(Source{File: strings.NewReader(rows.String()), Schema: schema, Time: "day",
				From: "2", Nodes: 2})
			must(t, err)
			r, err := Run(testseed.Context(t), f, Config{Job: job})
			must(t, err)
			text, err := json.Marshal(r)
			must(t, err)
			// three ways to answer, in the summary and in the only period
			if n := strings.Count(string(text), `"mean_ratio":`); want && n != 6 || !want && n != 0 {
				t.Errorf("private %v: %s", want, text)
			}
			for _, shown := range tableAndPage(t, r) {
				if strings.Contains(strings.ToLower(shown), "mean answer over mean label") != want ||
					want && !strings.Contains(shown, r.Served.format("mean_ratio")) {
					t.Errorf("private %v: %s", want, shown)
				}
			}
		})
	}
}
