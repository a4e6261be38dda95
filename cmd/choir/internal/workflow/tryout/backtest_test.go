package tryout

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

func TestOnlyARareLabelsBacktestHasAveragePrecision(t *testing.T) {
	figures := scorecard.CardFigures(schemas.Boolean)
	metrics := func(values ...int64) Metrics { return Metrics{Figures: figures[:], Values: values} }
	for share, want := range map[int64]string{300_000: `verdict: "better"}`,
		20_000: `"better", average_precision: 0.400000, baseline_precision: 0.020000}`} {
		r := Result{Split: Split{Newest: true}, AgainstBaseline: scorecard.Better,
			Baseline: metrics(500_000, share), BestModel: &Model{Federated: metrics(900_000, 400_000)}}
		if key := string(r.BacktestKey()); !strings.Contains(key, want) {
			t.Errorf("no %s in %s", want, key)
		}
	}
}
