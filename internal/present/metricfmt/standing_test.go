package metricfmt

import (
	"encoding/json"
	"strings"
	"testing"

	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

func TestStanding(t *testing.T) {
	auc := func(v int64) *choirv1.Figure {
		return &choirv1.Figure{Key: "auc", Title: "AUC", Millionths: v}
	}
	because := func(why *reasons.Reason, s *choirv1.Standing) *choirv1.Standing {
		s.Reason, s.Cause = reasonpb.Encode(why)
		return s
	}
	for _, c := range []struct {
		standing   *choirv1.Standing
		text, json string
	}{
		{&choirv1.Standing{Metric: auc(929_000), Baseline: auc(500_000), RandomSplit: true,
			Backtest: &choirv1.Backtest{Metric: "auc", Value: 861_000, Baseline: 500_000, Rows: 812,
				From: "2026-05-01"}},
			"AUC 0.861 on 812 later rows from 2026-05-01 (choir try), possibly without personalisation, " +
				"before the first release; baseline 0.500 (the best prediction without a model)\n" +
				"AUC 0.929 on pooled validation rows; baseline 0.500 (a constant prediction)",
			`{"baseline":{"verdict":"better","metric":"auc","model":0.929,"value":0.5,"split":"random"},` +
				`"backtest":{"metric":"auc","value":0.861,"baseline":0.5,"rows":812,"from":"2026-05-01"},` +
				`"headline":{"source":"validation","metric":"auc","value":0.929,"baseline":0.5,`},
		{because(reasons.New(reasons.AtBaseline, "a constant prediction", "90 rows"),
			&choirv1.Standing{Metric: auc(510_000), Baseline: auc(500_000), Public: true}),
			"AUC 0.510 on public rows; baseline 0.500 (a constant prediction)\nwarning: the model is not",
			`{"baseline":{"verdict":"not_better"`},
		{because(reasons.New(reasons.BaselineUnknown),
			&choirv1.Standing{Metric: auc(800_000), RandomSplit: true}),
			"AUC 0.800 on pooled validation rows; baseline unknown", `{"baseline":{"verdict":"unknown"`},
		{nil, "the baseline is unknown", `{"baseline":{"verdict":"unknown"`},
	} {
		s := StandingOf(c.standing)
		text := strings.Join(s.Lines(), "\n")
		encoded, _ := json.Marshal(s)
		if !strings.HasPrefix(text, c.text) || !strings.HasPrefix(string(encoded), c.json) ||
			strings.Contains(text, "warning") != strings.Contains(c.text, "warning") {
			t.Errorf("%s\n%s\nwant %s\n%s", text, encoded, c.text, c.json)
		}
	}
}
