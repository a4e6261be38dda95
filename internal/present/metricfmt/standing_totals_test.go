package metricfmt

import (
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestOnlyTotalsMayTieWithTheirBaseline(t *testing.T) {
	for _, c := range []struct {
		totals bool
		rmse   int64
		warns  bool
	}{{true, 102, false}, {true, 106, true}, {false, 102, true}} {
		text, _ := StandingOf(&choirv1.Standing{Totals: c.totals, First: true, Backtest: &choirv1.Backtest{
			Metric: "rmse", Value: c.rmse, Baseline: 100, Rows: 999, Verdict: "not_better"}}).Warning()
		if (text != "") != c.warns {
			t.Errorf("%+v: warning %q", c, text)
		}
	}
}
