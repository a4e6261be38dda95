package metricfmt

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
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
	// Headline is the one number that default views show, and its verdict is the one that warns.
	Headline *Headline `json:"headline,omitempty"`

	details []string
	below   bool // whether a baseline clearly leads on the validation rows, or on a slice of them
}

// baselineView is the comparison on validation rows.
type baselineView struct {
	// Verdict is better, not_better, too_few_rows or unknown.
	Verdict string   `json:"verdict"`
	Reason  string   `json:"reason,omitempty"`
	Metric  string   `json:"metric,omitempty"`
	Model   *float64 `json:"model"`           // the release's value of the metric
	Value   *float64 `json:"value"`           // the baseline's value on the same rows
	Split   string   `json:"split,omitempty"` // random, public, newest_baskets or newest_events
	fix     string   // empty unless the verdict calls for a warning
}

type backtestView struct {
	Metric   string  `json:"metric"`
	Value    float64 `json:"value"`
	Baseline float64 `json:"baseline"`
	Rows     int64   `json:"rows"`
	From     string  `json:"from,omitempty"`
}

// StandingOf is StandingOfModel for a release without live metrics.
func StandingOf(s *choirv1.Standing) Standing {
	return StandingOfModel(&choirv1.ModelOverview{Standing: s})
}

// StandingOfModel collects the results of a model's release, and picks its headline. It prefers
// later rows at the nodes, then the backtest of a first release, and then validation.
func StandingOfModel(m *choirv1.ModelOverview) Standing {
	s := validationStanding(m.Standing)
	var results []Headline
	// A masked job's last run adds nothing if it is the one that evaluated the release.
	if m.Live != nil && !(m.LiveIsValidation && m.Live.Millionths == m.Promised.GetMillionths()) {
		results = append(results, latestResult(m))
		s.details = append(s.details, results[0].String())
	}
	if t := m.Standing.GetBacktest(); t != nil {
		s.Backtest = &backtestView{t.Metric, float64(t.Value) / 1e6, float64(t.Baseline) / 1e6,
			t.Rows, t.From}
		h := backtestResult(t, s.Baskets.Log())
		h.fixedMix = m.Standing.Totals && t.OnNodes
		if m.Standing.First {
			results = append(results, h)
		} else {
			h.where += ", before the first release"
		}
		s.details = append(s.details, h.String())
	}
	h := s.validationResult(m)
	if s.Baskets != nil {
		s.details = append(s.details, s.Baskets.Lines(h.Title())...)
	} else {
		s.details = append(s.details, h.String())
	}
	s.Headline = pickHeadline(append(results, h))
	// Each node shifts the weights of its mix to a baseline that does better, so nothing needs a
	// fix.
	if m.Standing.GetTotals() && s.Headline.Verdict == scorecard.NotBetter {
		s.Headline.fix = ""
	}
	return s
}

// validationStanding sets Baseline and Baskets. s is nil if the coordinator is too old to send it.
func validationStanding(s *choirv1.Standing) Standing {
	why := reasonpb.Of(s)
	if s == nil {
		why = reasons.New(reasons.BaselineUnknown)
	}
	b := &baselineView{Verdict: "unknown", Reason: why.String(), Metric: s.GetMetric().GetKey(),
		Model: valueOf(s.GetMetric()), Value: valueOf(s.GetBaseline())}
	baskets := BasketsOf(s.GetBaskets().GetExamples(), s.GetBaskets().GetSums())
	switch {
	case why == nil:
		b.Verdict = "better"
	case why.Is(reasons.BelowBaseline):
		b.Verdict, b.fix = "not_better", BaselineFix(baskets.Log(), true)
	case why.Is(reasons.AtBaseline):
		b.Verdict, b.fix = "not_better", BaselineFix(baskets.Log(), false)
	case why.Is(reasons.TooFewPeriods): // as after concept drift; it passes without a fix
		b.Verdict = "too_few_rows"
	case why.Is(reasons.TooFewEvaluated) && s.Public:
		b.Verdict, b.fix = "too_few_rows", "submit the job again with a larger validation file"
	case why.Is(reasons.TooFewEvaluated):
		b.Verdict, b.fix = "too_few_rows", "import more rows, and train again"
	}
	switch {
	case baskets != nil:
		b.Split = "newest_" + baskets.Log().Unit + "s"
	case s.GetRandomSplit():
		b.Split = "random"
	case s.GetPublic():
		b.Split = "public"
	}
	return Standing{Baseline: b, Baskets: baskets, below: why.Is(reasons.BelowBaseline)}
}

func (s Standing) validationResult(m *choirv1.ModelOverview) Headline {
	b, h, rows := s.Baseline, figureResult(m.Standing.GetMetric()), "pooled validation rows"
	switch c := m.Standing.GetScorecard(); {
	case s.Baskets != nil:
		rows = "each node's " + s.Baskets.Log().Newest()
		h.offerBaseline("popularity", b.Value)
		h.offerBaseline(s.Baskets.Log().Own.Name, s.Baskets.All.Own())
	case c != nil:
		rows = "validation rows"
		h = cardResult(c, baselineName(c), rows)
		h.fixedMix = m.Standing.Totals
	case b.Split == "": // an old coordinator, or trainers that may not measure the primary metric
		h = figureResult(m.Promised)
	case b.Metric == "ndcg@10":
		h.offerBaseline("popularity", b.Value)
	case m.Promised.GetKey() == "loss": // the primary metric of a text label
		h.offerBaseline("the untuned model", b.Value)
	default:
		h.offerBaseline("a constant prediction", b.Value)
	}
	if b.Split == "public" {
		rows = "public rows"
	}
	if h.Nodes = m.Standing.GetMeasuredNodes(); h.Nodes > 0 {
		rows += fmt.Sprintf(" of only %d nodes", h.Nodes)
	}
	h.Source, h.where = "validation", "on "+rows
	if h.EarlierRelease = m.Standing.GetMeasuredRelease(); h.EarlierRelease > 0 {
		h.where += fmt.Sprintf(", for release %d", h.EarlierRelease)
		if ms := m.Standing.MeasuredMs; ms > 0 {
			h.Date = time.UnixMilli(ms).UTC().Format(time.DateOnly)
			h.where += " of " + h.Date
		}
	}
	h.Verdict, h.reason, h.fix = scorecard.Verdict(b.Verdict), b.Reason, b.fix
	h.worse = s.below
	return h
}

// AdviseForDevices adapts the fix in Warning to the release of a device job.
func (s Standing) AdviseForDevices() {
	if h := s.Headline; h != nil && h.Verdict == scorecard.TooFewRows && s.Baseline.Split != "public" {
		h.fix = "raise minimum_validation_rows, enrol more devices if needed, and train again"
	}
}

// baselineFix is the advice for a model that is not clearly better than its baseline.
const baselineFix = "do not rely on its predictions; add rows, or columns that say more about " +
	"the label, and train again"

// BaselineFix returns the advice for a model that does not beat its baseline. log is nil except for
// a basket recommender.
func BaselineFix(log *scorecard.Log, below bool) string {
	if log == nil {
		return baselineFix
	}
	return log.Fix(below)
}

func valueOf(f *choirv1.Figure) *float64 {
	if f == nil {
		return nil
	}
	return new(float64(f.Millionths) / 1e6)
}

// Warning returns what is wrong with the release and how to fix it. Both are empty if the release
// is clearly better than its baseline, or if the baseline is unknown.
func (s Standing) Warning() (text, fix string) {
	if s.Headline == nil || s.Headline.fix == "" {
		return "", ""
	}
	return s.Headline.reason, s.Headline.fix
}

// Details returns the results from all sources, with their baselines.
func (s Standing) Details() []string { return s.details }

// Lines returns the details, followed by the warning if there is one.
func (s Standing) Lines() []string { return s.withWarning(s.details...) }

// Brief returns the headline, followed by the warning if there is one.
func (s Standing) Brief() []string {
	if s.Headline == nil {
		return nil
	}
	return s.withWarning(s.Headline.String())
}

func (s Standing) withWarning(lines ...string) []string {
	if text, fix := s.Warning(); text != "" {
		return append(slices.Clip(lines), "warning: "+text+"; "+fix)
	}
	return lines
}

// titleOf returns the display name of the metric with the given key.
func titleOf(key string) string {
	return figureOf(key).Title
}

// Direction returns "lower is better" for the key of such a metric, and otherwise "".
func Direction(key string) string {
	if figureOf(key).Lower || key == "loss" { // the latter is an external trainer's
		return "lower is better"
	}
	return ""
}

func figureOf(key string) task.Figure {
	kinds := []schemas.Kind{schemas.Boolean, schemas.Category, schemas.Numeric, schemas.ID}
	for _, kind := range kinds {
		for _, f := range task.ByKind(kind).Figures() {
			if f.Key == key {
				return f
			}
		}
	}
	return task.Figure{Key: key, Title: strings.ReplaceAll(key, "_", " ")}
}
