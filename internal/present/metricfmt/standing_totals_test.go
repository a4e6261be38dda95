package metricfmt

import (
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestOnlyTotalsMayTrailTheirBaseline(t *testing.T) {
	for _, totals := range []bool{true, false} {
		behind := &choirv1.Backtest{Metric: "rmse", Value: 120, Baseline: 100, Rows: 999,
			Verdict: "not_better"}
		s := StandingOf(&choirv1.Standing{Totals: totals, First: true, Backtest: behind})
		if text, _ := s.Warning(); (text == "") != totals {
			t.Errorf("totals %v: warning %q", totals, text)
		}
	}
}

func TestNodesFiguresForTotalsNameTheFixedMix(t *testing.T) {
	card := &choirv1.Scorecard{Metric: "rmse", Model: 90, Baseline: 100, Verdict: "better"}
	for onNodes, want := range map[bool]int{true: 3, false: 2} { // choir try tests the served mix
		s := StandingOfModel(&choirv1.ModelOverview{Live: &choirv1.Figure{}, LiveScorecard: card,
			Standing: &choirv1.Standing{Totals: true, Scorecard: card,
				Backtest: &choirv1.Backtest{Metric: "rmse", OnNodes: onNodes}}})
		if text := strings.Join(s.Details(), "\n"); strings.Count(text, "fixed mix weights") != want {
			t.Errorf("want %d labels:\n%s", want, text)
		}
	}
}
