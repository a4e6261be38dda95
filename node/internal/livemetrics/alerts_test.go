package livemetrics

import (
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/eval/drift"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
)

// withheldHistory returns a masked job's history with one AUC a day, each in two periods.
func withheldHistory(today time.Time, aucs []float64) history {
	h := history{Metric: "auc", Title: "AUC", Release: 1, Withheld: 1}
	for i, auc := range aucs {
		card := scorecard.Card{Rows: 500, Weight: 1, Folds: 1, Model: scorecard.Pair{auc},
			Baselines: []scorecard.Pair{{.5}}}
		p := Period{Day: today.AddDate(0, 0, i-len(aucs)), Release: 1,
			Shared: livequality.NewScore("auc", auc, 500, 120),
			Cards:  ownCards{Served: scorecard.NewLive(card.WithWeight(500), 120)}}
		h.Periods = append(h.Periods, p, p)
	}
	return h
}

func TestAlertsOfAModel(t *testing.T) {
	good, guess := slices.Repeat([]float64{.8}, 80), slices.Repeat([]float64{.5}, 8)
	fallen := slices.Concat(good, guess[:3])
	bad := &livequality.Headline{Verdict: scorecard.NotBetter, Metric: "mae", Served: 3, Baseline: 2}
	unproven := &livequality.Headline{Verdict: bad.Verdict, Metric: "auc", Served: .77, Baseline: .5}
	for name, c := range map[string]struct {
		aucs          []float64
		validation    *livequality.Headline
		drifted, late string
		stale         bool
		codes, text   string
	}{
		"healthy":           {aucs: good},
		"live rows decide":  {aucs: good, validation: bad},
		"only validation":   {validation: bad, codes: "baseline", text: "validation rows"},
		"unproven lead":     {validation: unproven},
		"degraded":          {aucs: fallen, codes: "quality", text: "fallen from 0.800 to 0.500"},
		"guessing":          {aucs: guess, codes: "baseline", text: "live AUC 0.500"},
		"drift":             {drifted: "fee", codes: "drift", text: "new rows have lower values"},
		"stale":             {stale: true, codes: "history", text: "send the ids"},
		"late and guessing": {aucs: guess, late: "fee", codes: "late_input", text: "ask the operator"},
		"late and degraded": {aucs: fallen, drifted: "fee km", late: "fee tag",
			codes: "drift late_input", text: "inputs fee, tag of m change"},
	} {
		today := dayOf(time.Now())
		h := withheldHistory(today, c.aucs)
		var columns []drift.Column
		for column := range strings.FieldsSeq(c.drifted) {
			columns = append(columns, drift.Column{Name: column, How: "lower"})
		}
		h.Columns = []Columns{{Day: today, Columns: columns},
			{Day: today, Columns: columns, Requests: true}}
		w := &Monitor{Deps: Deps{Now: time.Now}, byModel: map[string]history{"m": h}}
		m := w.Condition("m")
		m.LateInputs, m.StaleHistory = strings.Fields(c.late), c.stale
		var codes, text string
		for _, a := range w.alertsOf(h, m, "t", c.validation) {
			codes, text = strings.TrimSpace(codes+" "+a.Code), text+a.Text+a.Fix
		}
		if codes != c.codes || !strings.Contains(text, c.text) {
			t.Errorf("%s: %q: %s", name, codes, text)
		}
	}
}

func TestOnlyTotalsMayTrailTheirBaselineOnValidationRows(t *testing.T) {
	bad := &livequality.Headline{Source: livequality.SourceValidation, Verdict: scorecard.NotBetter,
		Metric: "rmse", Served: 3, Baseline: 2, Worse: true}
	w := &Monitor{Deps: Deps{Now: time.Now}}
	for _, totals := range []bool{true, false} {
		if all := w.baselineAlerts(history{Totals: totals}, "m", nil, bad); (all == nil) != totals {
			t.Errorf("totals %v: %+v", totals, all)
		}
	}
}

func TestClearlyWorseIsCriticalUntilARollback(t *testing.T) {
	for want, aucs := range map[string][]float64{
		"days: clearly worse than the baseline":      {.15, .15},
		"clearly worse than its baseline on the new": append(slices.Repeat([]float64{.8}, 20), .15),
	} {
		h := withheldHistory(dayOf(time.Now()), aucs)
		w := &Monitor{Deps: Deps{Now: time.Now}}
		all := w.baselineAlerts(h, "m", h.comparable(h.Periods), nil)
		if len(all) != 1 || !all[0].Critical || !strings.Contains(all[0].Text, want) ||
			!strings.Contains(all[0].Text, "AUC 0.150") {
			t.Errorf("want %q: %+v", want, all)
		}
		h.Release, h.Rollback = 2, 2
		w.byModel = map[string]history{"m": h}
		for _, a := range w.Alerts("m", "t", nil) {
			if a.Code == "baseline" {
				t.Errorf("after a rollback: %+v", a)
			}
		}
		if line := w.Headline("m"); line != nil {
			t.Errorf("after a rollback: %s", line)
		}
		for i := range h.Periods {
			h.Periods[i].Release = 1
		}
		h.Restores = 1
		if all := w.baselineAlerts(h, "m", h.comparable(h.Periods), nil); len(all) != 1 || !all[0].Critical {
			t.Errorf("after a rollback to the failing release: %+v", all)
		}
	}
}
