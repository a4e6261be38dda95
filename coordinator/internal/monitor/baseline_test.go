package monitor

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestABacktestJudgesOnlyItsFirstRelease(t *testing.T) {
	lost := baseline.Backtest{Metric: "auc", Value: 490_000, Baseline: 500_000, Rows: 800,
		Verdict: "not_better"}
	for name, c := range map[string]struct {
		change func(earlier *state.Release)
		alert  bool
	}{
		"retrained":    {func(*state.Release) {}, false},
		"upgraded":     {func(r *state.Release) { r.Backtest = lost.Legacy() }, false},
		"new backtest": {func(r *state.Release) { r.Backtest.Rows = 700 }, true},
		"rollback":     {func(r *state.Release) { r.Variants[0].Blob = state.Digest{2} }, true},
		"withheld":     {func(r *state.Release) { r.Variants[0] = state.Variant{Reason: "no"} }, true},
	} {
		w := newWorld()
		w.validated(810_000, 900)
		all := w.State.Releases["buy"]
		all[0].Backtest, all[1].Backtest = lost, lost
		c.change(&all[0])
		alerts := w.assess().Overview.Concerns
		if (len(alerts) == 1 && strings.Contains(alerts[0].Text, "800 later rows")) != c.alert {
			t.Errorf("%s: %v", name, alerts)
		}
	}
}

func TestLiveRowsDecideTheBaselineAlert(t *testing.T) {
	for verdict, want := range map[string]string{"better": "", "not_better": "on live rows",
		"too_few_rows": "in 300 groups"} {
		w, got := newWorld(), ""
		w.validated(580_000, 300)
		m := w.assess().Overview.Models[0]
		m.LiveRelease = m.Release
		m.LiveScorecard = &choirv1.Scorecard{Metric: "auc", Verdict: verdict}
		a := &assessor{Facts: w.Facts}
		a.checkBaseline(&modelView{ModelOverview: m, release: w.State.Releases["buy"][1]})
		for _, alert := range a.findings {
			got += alert.Text
		}
		if !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q", verdict, got)
		}
	}
}

// reportOnly replaces a node's report with the given AUCs, one a day. The last is `ago` days old.
func (w *world) reportOnly(node int, ago uint32, aucs ...float32) *choirv1.ModelCondition {
	m := &choirv1.ModelCondition{Model: "buy", Metric: "auc", Logged: true, Release: 2}
	for i, auc := range aucs {
		day := livequality.DayOf(w.Now) - ago - uint32(len(aucs)-1-i)
		livequality.AddPoint(m, day, livequality.NewScore("auc", float64(auc), 900, 200))
		m.Cards = append(m.Cards,
			&choirv1.LiveCard{Day: day, First: []float32{auc, .5}, Second: []float32{.4, .4}})
	}
	w.Nodes[node].Condition.Models[0] = m
	return m
}

func TestClearlyWorseIsCritical(t *testing.T) {
	for name, c := range map[string]struct {
		change      func(*world)
		text, nodes string
	}{
		"two nodes": {func(w *world) {
			w.reportOnly(1, 1, .3)
			w.reportOnly(4, 1, .15)
		}, "of 2 nodes (n1, n4): AUC 0.150, baseline 0.500 on node n4", "n1 n4"},
		"after good days": {func(w *world) { w.reportOnly(2, 1, .8, .8, .15) }, "AUC 0.150", "n2"},
		"weekly imports":  {func(w *world) { w.reportOnly(2, 6, .15) }, "AUC 0.150", "n2"},
		"recovered":       {func(w *world) { w.reportOnly(2, 1, .15, .15, .8) }, "", ""},
		"noisy shop":      {func(w *world) { w.reportOnly(2, 1, .3).Weights[0] = 12 }, "", ""},
		"small shops": {func(w *world) {
			for i, auc := range []float32{.25, .25, .25, .25, .25, .55} {
				w.reportOnly(i, 1, auc).Weights[0] = 12
			}
		}, "AUC 0.300, baseline 0.500 over all reporting nodes", "n0 n1 n2 n3 n4"},
		"validation": {func(w *world) { w.validated(300_000, 900) }, "validation rows: AUC 0.300", ""},
		"few groups": {func(w *world) { w.validated(300_000, 60) }, "", ""},
		"backtest": {func(w *world) {
			w.validated(810_000, 900)
			w.State.Releases["buy"][1].Backtest = baseline.Backtest{Metric: "auc", Value: 300_000,
				Baseline: 500_000, Rows: 800, Verdict: "not_better"}
		}, "on 800 later rows (choir try): AUC 0.300", ""},
		"small backtest": {func(w *world) {
			w.validated(810_000, 900)
			w.State.Releases["buy"][1].Backtest = baseline.Backtest{Metric: "auc", Value: 400_000,
				Baseline: 500_000, Rows: 200, Verdict: "not_better", Worse: true}
		}, "clearly worse than the best prediction without a model on 200 later rows", ""},
		"masked": {func(w *world) {
			protect(w.job, masked)
			w.reportOnly(2, 1, .15)
			w.maskedRelease(300_000, day)
		}, "validation rows: AUC 0.300", ""},
		"private": {func(w *world) {
			protect(w.job, private)
			w.reportOnly(2, 1, .15)
		}, "", ""},
	} {
		w := newWorld()
		c.change(w)
		var text, nodes string
		for _, alert := range w.assess().Overview.Concerns {
			if alert.Critical {
				text, nodes = text+alert.Text, nodes+strings.Join(alert.Nodes, " ")
			}
		}
		if !strings.Contains(text, c.text) || (text == "") != (c.text == "") || nodes != c.nodes {
			t.Errorf("%s: %q, nodes %q", name, text, nodes)
		}
	}
}

func TestTheHeadlineAfterARollback(t *testing.T) {
	for want, report := range map[string]func(*world){
		"AUC 0.810 validation": func(w *world) { w.reportOnly(0, 1, .15) },
		"AUC 0.770 live":       func(w *world) { w.reportOnly(0, 0, .15, .15, .77).Release = 3 },
		"AUC 0.790 live":       func(w *world) { w.reportOnly(0, 1, .79).Release = 1 },
	} {
		w := newWorld()
		for i := range w.Nodes {
			w.reportOnly(i, 1, .15)
		}
		again := w.release("daily", time.Hour)
		again.From, again.Variants = 1, w.State.Releases["buy"][0].Variants
		report(w)
		o := w.assess().Overview
		metric, _, source := metricfmt.StandingOfModel(o.Models[0]).Headline.Cells()
		if got := metric + " " + source; got != want || len(o.Concerns) > 0 {
			t.Errorf("got %s, want %s; alerts %q", got, want, lines(o.Concerns))
		}
	}
}

func TestAFailingForcedReleaseSuggestsARollback(t *testing.T) {
	w := newWorld()
	forced := w.release("daily", time.Hour)
	forced.From = 2
	forced.Forced = true
	for i := range w.Nodes {
		w.reportOnly(i, 0, .15).Release = forced.Version
	}
	var fixes string
	for _, alert := range w.assess().Overview.Concerns {
		fixes += alert.Cure
	}
	if !strings.Contains(fixes, "if release 3 is the cause, run choir model rollback buy --to 2") {
		t.Error(fixes)
	}
}
