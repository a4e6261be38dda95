package metricfmt

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// unknown is the verdict of a source that has not compared the model with a baseline.
const unknown scorecard.Verdict = "unknown"

// Headline is one value of a model's quality, beside its baseline on the same rows.
type Headline struct {
	Source       string   `json:"source"` // live, backtest or validation
	Metric       string   `json:"metric,omitempty"`
	Value        *float64 `json:"value"`
	Baseline     *float64 `json:"baseline"`
	BaselineName string   `json:"baseline_name,omitempty"`
	// Verdict comes from VerdictSource, which is Source unless that cannot judge the release.
	Verdict       scorecard.Verdict `json:"verdict"`
	VerdictSource string            `json:"verdict_source"`
	// See choirv1.Scorecard for the next three fields.
	AveragePrecision  float64 `json:"average_precision,omitempty"`
	BaselinePrecision float64 `json:"baseline_precision,omitempty"`
	OffsetRemoved     bool    `json:"offset_removed,omitempty"`
	// EarlierRelease is the release that was measured, unless that is the current one.
	EarlierRelease uint64 `json:"earlier_release,omitempty"`
	// Date is the day on which an earlier release was validated, in UTC.
	Date string `json:"date,omitempty"`
	// Nodes is set if the validation rows are those of only this many of the job's nodes.
	Nodes int64 `json:"nodes,omitempty"`

	title, where string // such as "AUC" and "on public rows"
	reason, fix  string // the fix is empty unless the verdict calls for a warning
	worse        bool   // whether the reason says that the model is clearly worse
	fixedMix     bool   // whether nodes measured a forecast of totals; see scorecard.FixedMix
}

// pickHeadline chooses among a model's results, which are in order of preference. It takes the
// value of the first, and the verdict of the first that can judge the model. If that one does not
// beat its baseline, it provides the value too, so that the value explains the verdict.
func pickHeadline(results []Headline) *Headline {
	h, judge := results[0], results[len(results)-1]
	if i := slices.IndexFunc(results, Headline.isConclusive); i >= 0 {
		judge = results[i]
	}
	if judge.Verdict == scorecard.NotBetter {
		h = judge
	}
	h.Verdict, h.VerdictSource, h.reason, h.fix = judge.Verdict, judge.Source, judge.reason, judge.fix
	return &h
}

// isConclusive counts an earlier release's failure until new rows clear it. A job that retrains
// after each import would otherwise hide every failure on live rows.
func (h Headline) isConclusive() bool {
	return h.Verdict == scorecard.NotBetter || h.Verdict == scorecard.Better && h.EarlierRelease == 0
}

// cardResult converts a scorecard. `name` is that of its baseline, and `rows` describes its rows.
func cardResult(c *choirv1.Scorecard, name, rows string) Headline {
	h := Headline{Metric: c.Metric, Value: new(float64(c.Model) / 1e6),
		Baseline: new(float64(c.Baseline) / 1e6), BaselineName: name,
		Verdict:          cmp.Or(scorecard.Verdict(c.Verdict), unknown),
		AveragePrecision: float64(c.AveragePrecision) / 1e6, OffsetRemoved: c.OffsetRemoved,
		BaselinePrecision: float64(c.BaselinePrecision) / 1e6, title: titleOf(c.Metric)}
	if h.Verdict == scorecard.NotBetter {
		code := reasons.AtBaseline
		if c.Worse {
			code = reasons.BelowBaseline
		}
		h.worse = c.Worse
		h.reason = reasons.New(code, name, rows).String()
		h.fix = baselineFix
	}
	return h
}

func baselineName(c *choirv1.Scorecard) string {
	return scorecard.Baseline(c.Strongest).Name(c.Metric)
}

// figureResult converts a metric, which may be nil, without a baseline.
func figureResult(f *choirv1.Figure) Headline {
	return Headline{Metric: f.GetKey(), Value: valueOf(f), Verdict: unknown, title: f.GetTitle()}
}

// offerBaseline takes the first known baseline, or a later one with a higher value.
func (h *Headline) offerBaseline(name string, value *float64) {
	if value != nil && (h.Baseline == nil || *value > *h.Baseline) {
		h.Baseline, h.BaselineName = value, name
	}
}

// latestResult returns the result on later rows at the nodes, or in a masked job's last run.
func latestResult(m *choirv1.ModelOverview) Headline {
	source, rows, where := "live", "live rows", "live on "+format.Count(m.LiveNodes, "node")
	if m.LiveIsValidation {
		source, rows = "validation", "validation rows in the last run"
		where = "on " + rows + ", of " + format.Count(m.LiveNodes, "node")
	}
	h := figureResult(m.Live)
	for _, f := range m.LiveBaselines {
		h.offerBaseline(f.Title, valueOf(f))
	}
	// A recommender's live metrics have no slices, so they can show only that it fails.
	log := scorecard.LogOfFigures(m.LiveBaselines)
	if log != nil && scorecard.IsBelowBaseline(*h.Value, *h.Baseline, int64(m.LiveRows)) {
		h.Verdict, h.fix = scorecard.NotBetter, log.BelowBaselineFix
		code := reasons.AtBaseline
		r := scorecard.Result{Metric: h.Metric, Model: *h.Value, Baseline: *h.Baseline,
			Weight: float64(m.LiveRows)}
		if r.ClearlyWorse() {
			code = reasons.BelowBaseline
		}
		h.reason = reasons.New(code, h.BaselineName, "live "+log.Unit+"s").String()
	}
	if c := m.LiveScorecard; c != nil {
		h = cardResult(c, baselineName(c), rows)
		h.fixedMix = m.Standing.GetTotals()
	}
	h.Source, h.where = source, where
	if h.Baseline == nil { // the node did not remove its mean error
		h.where += ", without personalisation"
	}
	if m.LiveRelease > 0 && m.LiveRelease < m.Release {
		h.EarlierRelease = m.LiveRelease
		h.where += fmt.Sprintf(", for release %d", m.LiveRelease)
		if h.fix != "" {
			h.reason += fmt.Sprintf(" (measured for release %d)", m.LiveRelease)
			h.fix = fmt.Sprintf("new rows will show whether release %d is better; otherwise %s", m.Release,
				h.fix)
		}
	}
	return h
}

// backtestResult converts the result of choir try or of a job's own backtest.
// log is nil except for a basket recommender.
func backtestResult(t *choirv1.Backtest, log *scorecard.Log) Headline {
	rows := format.Count(t.Rows, "later row")
	if log != nil {
		rows = format.Count(t.Rows, "later "+log.Unit)
	}
	if t.From != "" {
		rows += " from " + t.From
	}
	if t.OnNodes {
		rows += " (the job's backtest)"
	} else {
		rows += " (choir try)"
	}
	h := cardResult(&choirv1.Scorecard{Metric: t.Metric, Model: t.Value, Baseline: t.Baseline,
		Verdict: t.Verdict, AveragePrecision: t.AveragePrecision, OffsetRemoved: t.OffsetRemoved,
		BaselinePrecision: t.BaselinePrecision, Worse: t.Worse},
		"the best prediction without a model", rows)
	h.Source, h.where = "backtest", "on "+rows
	if log != nil && h.fix != "" {
		h.fix = log.Fix(h.worse)
		if h.worse { // the backtest's numbers are those of all cases, on which it may be ahead
			h.reason += ", on at least one slice"
		}
	} else if log == nil && h.Verdict == unknown {
		h.where += ", possibly without personalisation"
	}
	return h
}

// Title names the metric and its rows, as in "AUC on validation rows".
func (h *Headline) Title() string { return h.title + " " + h.where }

// Where names the rows, as in "on validation rows".
func (h *Headline) Where() string { return h.where }

// Cells returns the metric with its title, the baseline and the source.
func (h *Headline) Cells() (metric, baseline, source string) {
	if h.Value == nil {
		return "", "", ""
	}
	if h.Baseline != nil {
		baseline = format.Metric(*h.Baseline)
	}
	source = h.Source
	if h.EarlierRelease > 0 {
		source += fmt.Sprintf(", release %d", h.EarlierRelease)
	}
	if h.Date != "" {
		source += " of " + h.Date
	}
	if h.Nodes > 0 {
		source += fmt.Sprintf(", %d nodes", h.Nodes)
	}
	return h.title + " " + format.Metric(*h.Value), baseline, source
}

// Direction is like the function [Direction]. It returns "" if h is nil or has no value.
func (h *Headline) Direction() string {
	if h == nil || h.Value == nil {
		return ""
	}
	return Direction(h.Metric)
}

// String describes the result in one line, or says why there is none.
func (h *Headline) String() string {
	metric, baseline, _ := h.Cells()
	if metric == "" {
		return h.reason
	}
	text := metric + " " + h.where
	switch {
	case h.fixedMix && !h.OffsetRemoved:
		text += ", with fixed mix weights"
	case !h.OffsetRemoved, h.Metric == "auc": // an offset does not change a ranking
	case h.Metric == "accuracy":
		text += ", adjusted to each node's class frequencies"
	default:
		text += ", without each node's mean error"
	}
	if baseline == "" {
		return text + "; baseline unknown"
	}
	text += fmt.Sprintf("; baseline %s (%s)", baseline, h.BaselineName)
	if h.BaselinePrecision > 0 {
		text += fmt.Sprintf("; average precision %s, baseline %s", format.Metric(h.AveragePrecision),
			format.Metric(h.BaselinePrecision))
	}
	return text
}

// IsAdjusted reports whether nodes changed the model's predictions before they scored them.
func (h *Headline) IsAdjusted() bool { return h.OffsetRemoved || h.fixedMix }

// IsWorse reports whether the verdict is that the model is clearly worse than its baseline.
func (h *Headline) IsWorse() bool { return h.worse }

// LacksRows reports whether the result rests on so few rows that it calls for a warning.
func (h *Headline) LacksRows() bool { return h.Verdict == scorecard.TooFewRows && h.fix != "" }
