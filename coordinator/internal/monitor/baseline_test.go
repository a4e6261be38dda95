package monitor

import (
	"strings"
	"testing"

	"choir.example/internal/coordinator/state"
	"choir.example/internal/eval/baseline"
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
		a.checkBaseline(&modelView{ModelOverview: m})
		for _, alert := range a.findings {
			got += alert.Text
		}
		if !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q", verdict, got)
		}
	}
}
