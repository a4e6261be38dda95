package metricfmt

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Standing shows a release beside its baseline, as text or JSON. The zero value shows nothing.
type Standing struct {
	Baseline *baselineView `json:"baseline,omitempty"`
	Backtest *backtestView `json:"backtest,omitempty"`
	Baskets  *Baskets      `json:"baskets,omitempty"`
}

type baselineView struct {
	// Verdict is better, not_better, too_few_rows or unknown.
	Verdict string   `json:"verdict"`
	Reason  string   `json:"reason,omitempty"`
	Metric  string   `json:"metric,omitempty"`
	Model   *float64 `json:"model"`           // the release's value of the metric
	Value   *float64 `json:"value"`           // the baseline's value on the same rows
	Split   string   `json:"split,omitempty"` // random, public or newest_baskets
	title   string
	fix     string // empty unless the verdict calls for a warning
}

type backtestView struct {
	Metric   string  `json:"metric"`
	Value    float64 `json:"value"`
	Baseline float64 `json:"baseline"`
	Rows     int64   `json:"rows"`
	From     string  `json:"from,omitempty"`
}

// StandingOf converts a release's standing. s is nil if the coordinator is too old to send it.
func StandingOf(s *choirv1.Standing) Standing {
	why := reasonpb.Of(s)
	if s == nil {
		why = reasons.New(reasons.BaselineUnknown)
	}
	b := &baselineView{Verdict: "unknown", Reason: why.String(), Metric: s.GetMetric().GetKey(),
		Model: valueOf(s.GetMetric()), Value: valueOf(s.GetBaseline()), title: s.GetMetric().GetTitle()}
	baskets := BasketsOf(s.GetBaskets().GetExamples(), s.GetBaskets().GetSums())
	switch {
	case why == nil:
		b.Verdict = "better"
	case why.Is(reasons.BelowBaseline):
		b.Verdict, b.fix = "not_better", basketsBelowBaselineFix
	case why.Is(reasons.AtBaseline) && baskets != nil:
		b.Verdict, b.fix = "not_better", basketsAtBaselineFix
	case why.Is(reasons.AtBaseline):
		b.Verdict, b.fix = "not_better", BaselineFix
	case why.Is(reasons.TooFewEvaluated) && s.Public:
		b.Verdict, b.fix = "too_few_rows", "submit the job again with a larger validation file"
	case why.Is(reasons.TooFewEvaluated):
		b.Verdict, b.fix = "too_few_rows", "import more rows, and train again"
	}
	switch {
	case baskets != nil:
		b.Split = "newest_baskets"
	case s.GetRandomSplit():
		b.Split = "random"
	case s.GetPublic():
		b.Split = "public"
	}
	out := Standing{Baseline: b, Baskets: baskets}
	if t := s.GetBacktest(); t != nil {
		out.Backtest = &backtestView{t.Metric, float64(t.Value) / 1e6, float64(t.Baseline) / 1e6,
			t.Rows, t.From}
	}
	return out
}

// AdviseForDevices adapts the fix in Warning to the release of a device job.
func (s Standing) AdviseForDevices() {
	if b := s.Baseline; b != nil && b.Verdict == "too_few_rows" && b.Split != "public" {
		b.fix = "raise minimum_validation_rows, enrol more devices if needed, and train again"
	}
}

// BaselineFix is the advice for a model that is not clearly better than its baseline.
const BaselineFix = "do not rely on its predictions; add rows, or columns that say more about " +
	"the label, and train again"

func valueOf(f *choirv1.Figure) *float64 {
	if f == nil {
		return nil
	}
	return new(float64(f.Millionths) / 1e6)
}

// Warning returns what is wrong with the release and how to fix it. Both are empty if the release
// is clearly better than its baseline, or if the baseline is unknown.
func (s Standing) Warning() (text, fix string) {
	if s.Baseline == nil || s.Baseline.fix == "" {
		return "", ""
	}
	return s.Baseline.Reason, s.Baseline.fix
}

// Summary returns lines for the validation metric and the backtest, with their baselines.
func (s Standing) Summary() (lines []string) {
	b := s.Baseline
	if b == nil {
		return nil
	}
	rows := map[string]string{"random": "a random split", "public": "public rows"}[b.Split]
	switch {
	case s.Baskets != nil:
		lines = s.Baskets.Lines(b.title + " on each node's newest baskets")
	case b.Model != nil && b.Value != nil && rows != "":
		lines = append(lines, versus(b.title, *b.Model, rows, *b.Value))
	case b.Model != nil && rows != "":
		lines = append(lines, fmt.Sprintf("%s %s on %s; baseline unknown", b.title,
			format.Metric(*b.Model), rows))
	case b.Verdict == "unknown":
		lines = append(lines, b.Reason)
	}
	if t := s.Backtest; t != nil {
		line := versus(titleOf(t.Metric), t.Value, "later rows (choir try)", t.Baseline) + "; " +
			format.Count(t.Rows, "row")
		if t.From != "" {
			line += " from " + t.From
		}
		lines = append(lines, line)
	}
	return lines
}

// Lines returns the summary, followed by the warning if there is one.
func (s Standing) Lines() []string {
	if text, fix := s.Warning(); text != "" {
		return append(s.Summary(), "warning: "+text+"; "+fix)
	}
	return s.Summary()
}

func versus(title string, value float64, rows string, baseline float64) string {
	return fmt.Sprintf("%s %s on %s; baseline %s", title, format.Metric(value), rows,
		format.Metric(baseline))
}

// titleOf returns the display name of the metric with the given key.
func titleOf(key string) string {
	kinds := []schemas.Kind{schemas.Boolean, schemas.Category, schemas.Numeric, schemas.ID}
	for _, kind := range kinds {
		for _, f := range task.ByKind(kind).Figures() {
			if f.Key == key {
				return f.Title
			}
		}
	}
	return strings.ReplaceAll(key, "_", " ")
}
