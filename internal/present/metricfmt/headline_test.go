package metricfmt

import (
	"strings"
	"testing"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

type overview = choirv1.ModelOverview

// measuredModel has an RMSE of 3 live, 2 in its backtest and 1 in validation, with the given
// verdicts. A dash omits a source. Its pooled metrics are 7 and 8.
func measuredModel(live, backtest, validation string) *overview {
	card := func(value int64, verdict string) *choirv1.Scorecard {
		return &choirv1.Scorecard{Metric: "rmse", Model: value, Baseline: value + 1e5, Verdict: verdict}
	}
	m := &overview{Release: 2, LiveNodes: 3,
		Promised: &choirv1.Figure{Key: "rmse", Title: "RMSE", Millionths: 7e6},
		Standing: &choirv1.Standing{Scorecard: card(1e6, validation), RandomSplit: true, First: true}}
	codes := map[string]reasons.Code{"not_better": reasons.AtBaseline,
		"too_few_rows": reasons.TooFewEvaluated}
	if code, ok := codes[validation]; ok {
		m.Standing.Reason, m.Standing.Cause = reasonpb.Encode(reasons.New(code, "a", "b"))
	}
	if live != "-" {
		m.Live = &choirv1.Figure{Key: "rmse", Title: "RMSE", Millionths: 8e6}
		m.LiveScorecard = card(3e6, live)
	}
	if backtest != "-" {
		m.Standing.Backtest = &choirv1.Backtest{Metric: "rmse", Value: 2e6, Baseline: 1.9e6, Rows: 90,
			Verdict: backtest}
	}
	return m
}

func TestHeadlineSources(t *testing.T) {
	const good, bad, few = "better", "not_better", "too_few_rows"
	for _, c := range []struct {
		live, backtest, validation string
		retrained                  bool
		value                      float64
		verdict                    scorecard.Verdict
		judge                      string
	}{
		{good, bad, bad, false, 3, good, "live"},
		{bad, good, good, false, 3, bad, "live"},
		{few, good, bad, false, 3, good, "backtest"},
		{few, bad, good, false, 2, bad, "backtest"},
		{few, few, few, false, 3, few, "validation"},
		{"-", bad, good, false, 2, bad, "backtest"},
		{"-", "", good, false, 2, good, "validation"}, // an old backtest, which loses by an offset
		{"-", "", bad, false, 1, bad, "validation"},
		{"-", bad, good, true, 1, good, "validation"},
		{good, "-", good, true, 3, good, "validation"},
		{good, "-", bad, true, 1, bad, "validation"},
		{bad, "-", good, true, 3, bad, "live"},
	} {
		m := measuredModel(c.live, c.backtest, c.validation)
		if c.retrained {
			m.LiveRelease, m.Standing.First = 1, false
		}
		s := StandingOfModel(m)
		h := s.Headline
		warning, _ := s.Warning()
		if *h.Value != c.value || h.Verdict != c.verdict || h.VerdictSource != c.judge ||
			(warning == "") != (c.verdict == good) {
			t.Errorf("%+v: %q, %s by %s", c, s.Brief(), h.Verdict, h.VerdictSource)
		}
	}
}

func TestHeadlineText(t *testing.T) {
	for want, change := range map[string]func(*overview){
		"3.000 live on 3 nodes, for release 1; baseline 3.100 (seasonal naive)": func(m *overview) {
			m.LiveRelease, m.LiveScorecard.Strongest = 1, uint32(scorecard.SeasonalNaive)
		},
		"nodes, without each node's mean error; baseline 3.100 (each node's mean)": func(m *overview) {
			m.LiveScorecard.OffsetRemoved = true
		},
		"; average precision 0.400, baseline 0.100": func(m *overview) {
			m.LiveScorecard.AveragePrecision, m.LiveScorecard.BaselinePrecision = 4e5, 1e5
		},
		"8.000 live on 3 nodes, without personalisation; baseline unknown": func(m *overview) {
			m.LiveScorecard = nil
		},
		"8.000 live on 3 nodes; baseline 0.300 (buy-again)": func(m *overview) {
			m.LiveScorecard, m.LiveBaselines = nil, []*choirv1.Figure{
				{Title: "popularity", Millionths: 1e5}, {Title: "buy-again", Millionths: 3e5}}
		},
		"3.000 on validation rows in the last run, of 3 nodes; baseline 3.100": func(m *overview) {
			m.LiveIsValidation = true
		},
		"1.000 on validation rows; baseline 1.100": func(m *overview) {
			m.LiveIsValidation, m.Live, m.LiveScorecard = true, m.Promised, nil
		},
		"7.000 on pooled validation rows; baseline unknown": func(m *overview) {
			m.Live, m.Standing = nil, nil
		},
	} {
		m := measuredModel("better", "-", "better")
		change(m)
		h := StandingOfModel(m).Headline
		if !strings.Contains(h.String(), want) ||
			(h.Source == "live") != strings.Contains(h.where, "live") {
			t.Errorf("%s: %s\nwant %s", h.Source, h, want)
		}
	}
}
