package livemetrics

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/alerts"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/schemafit"
	choirv1 "choir.example/proto/choir/v1"
)

// askOperator ends the fixes that may need a change to the job.
const askOperator = "; if you do not run the job yourself, ask the operator who invited this node"

// changedRowsFix is the advice for a model that fails on new rows.
const changedRowsFix = "check what has changed in the rows or their labels; if they are correct, " +
	"the job must train on them"

// Alerts returns the owner's alerts for a model. They must stay on the node. `validation` is the
// model's result on the node's validation rows, and may be nil.
func (w *Monitor) Alerts(name, table string, validation *livequality.Headline) []alerts.Alert {
	h, _ := w.historyOf(name)
	m := w.Condition(name)
	h.Log.addInputs(m)
	return w.alertsOf(h, m, table, validation)
}

func (w *Monitor) alertsOf(
	h history, m *choirv1.ModelCondition, table string, validation *livequality.Headline,
) []alerts.Alert {
	all := w.driftAlerts(h, m, table)
	periods := slices.SortedStableFunc(slices.Values(h.settled()),
		func(a, b Period) int { return a.Day.Compare(b.Day) })
	if len(m.LateInputs) > 0 {
		late := alerts.LateInputs(m.Model, "", m.LateInputs)
		late = late.WithFix(late.Advice(), askOperator)
		all, periods = append(all, late), nil // the late inputs explain bad live results
	}
	if m.StaleHistory {
		all = append(all, alerts.StaleHistory(m.Model))
	}
	drops := w.degradations(h, periods)
	// A node that scores files only now and then must notice a drop in between.
	if drops == nil && h.Log.InUse && h.hasRowsAfter(h.Log.LastOutcome) {
		drops = w.degradations(h, h.all())
	}
	for _, d := range drops {
		all = append(all, alerts.Alert{Code: overview.Quality, Model: m.Model,
			Text: "model " + m.Model + ": " + d.Text,
			Fix:  changedRowsFix + askOperator})
	}
	return append(all, w.baselineAlerts(h, m.Model, h.comparable(periods), validation)...)
}

// baselineAlerts returns an alert if the model does not beat its baseline, and otherwise none.
func (w *Monitor) baselineAlerts(
	h history, model string, periods []Period, validation *livequality.Headline,
) []alerts.Alert {
	a := alerts.Alert{Code: overview.Baseline, Model: model}
	line, note := w.verdict(h, periods, validation)
	switch newest := w.newestFailure(h, periods); {
	case newest != nil && (line == nil || !line.Worse):
		a.Critical, a.Text = true, metricfmt.DescribeWorse(*newest, "on the newest live rows")
		a.Fix = changedRowsFix
	case !hasVerdict(line, scorecard.NotBetter):
		return nil
	case h.Totals && !(line.Worse && line.Source == livequality.SourceLive):
		return nil // the mix shifts its weights to a baseline that does better
	default:
		a.Critical, a.Text = line.Worse, line.String()
		a.Fix = metricfmt.BaselineFix(line.Log(), line.Served < line.Baseline)
		if line.Worse && line.Source == livequality.SourceLive && line.Log() == nil {
			a.Fix = changedRowsFix
		}
		a.Fix = note + a.Fix
	}
	a.Text, a.Fix = model+": "+a.Text, a.Fix+askOperator
	return []alerts.Alert{a}
}

// newestFailure applies the coordinators' test to the newest days, so that a good month cannot hide
// them. It returns nil unless the model is clearly worse than its baseline.
func (w *Monitor) newestFailure(h history, periods []Period) *scorecard.Result {
	if len(periods) == 0 {
		return nil
	}
	last := periods[len(periods)-1].Day
	periods = slices.DeleteFunc(slices.Clone(periods),
		func(p Period) bool { return last.Sub(p.Day) >= livequality.LiveDays*day })
	sum, days := sumByDay(periods)
	if w.Now().Sub(last) >= livequality.RecentDays*day || !sum.Shared.Sufficient() {
		return nil
	}
	if !h.Baskets {
		return scorecard.LiveWorse(livequality.KindOf(h.Metric), sum.Cards.RareClasses, days)
	}
	if line := h.record(periods).Headline; line.Worse {
		return &scorecard.Result{Metric: line.Metric, Model: line.Served, Baseline: line.Baseline}
	}
	return nil
}

// driftAlerts returns one alert for each drifted or skewed column that is not a late input.
func (w *Monitor) driftAlerts(
	h history, m *choirv1.ModelCondition, table string,
) (all []alerts.Alert) {
	done := slices.Clone(m.LateInputs)
	for _, first := range m.Drifted {
		if slices.Contains(done, first.Column) {
			continue
		}
		done = append(done, first.Column)
		d, details := w.driftOf(h, first.Column)
		learn := advice.New("the job must train on them")
		if d.Unknown {
			learn = advice.New("run ", schemafit.ExportCommand(table), ", and add the values with ",
				schemafit.MergeCommand(""))
		}
		text, fix := d.Describe(first.Column, m.Model, "", learn)
		all = append(all, alerts.Alert{Code: overview.Drift, Model: m.Model,
			Text: text + ": " + strings.Join(details, "; ")}.WithFix(fix, askOperator))
	}
	return all
}

// driftOf combines a column's drift in new rows and in requests, and describes each.
func (w *Monitor) driftOf(h history, column string) (d alerts.Drift, details []string) {
	for _, of := range h.newestColumns(w.Now()) {
		for _, c := range of.Columns {
			if c.Name == column && c.How != "" {
				report := &choirv1.DriftedColumn{Requests: of.Requests, How: c.How}
				d.Add(report)
				c.How = "" // DescribeDrift says it
				details = append(details, overview.DescribeDrift(report)+" ("+describe(c)+")")
			}
		}
	}
	return d, details
}

// degradations applies the coordinators' test to the served predictions in periods that are sorted
// by day. A day with too few rows joins the next.
func (w *Monitor) degradations(h history, periods []Period) []livequality.Degradation {
	m := &choirv1.ModelCondition{Metric: h.Metric}
	var sum livequality.Score
	periods = scoredAlike(periods)
	for i, p := range periods {
		if p.models().personal {
			p.Shared = p.Personal
		}
		sum = sum.Plus(p.Shared)
		if sum.Sufficient() && (i+1 == len(periods) || !periods[i+1].Day.Equal(p.Day)) {
			livequality.AddPoint(m, livequality.DayOf(p.Day), sum)
			sum = livequality.Score{}
		}
	}
	// Sanitize keeps as many points as the test expects.
	m = livequality.Sanitize(&choirv1.Condition{Models: []*choirv1.ModelCondition{m}}).Models[0]
	metric := &choirv1.Figure{Key: h.Metric, Title: h.Title, Lower: h.Metric == "rmse"}
	return livequality.Assess(metric, false, livequality.DayOf(w.Now()),
		[]livequality.NodeReport{{Condition: m}}).Degradations
}

// verdict returns the first result that can tell whether the model beats its baseline: the current
// release's recent periods, those of all releases, or validation. The note starts the alert's fix.
func (w *Monitor) verdict(
	h history, periods []Period, validation *livequality.Headline,
) (line *livequality.Headline, note string) {
	for _, onlyCurrent := range []bool{true, false} {
		line = h.record(slices.DeleteFunc(slices.Clone(periods), func(p Period) bool {
			return w.Now().Sub(p.Day) > laterDays*day || onlyCurrent && p.Release != h.Release
		})).Headline
		if hasVerdict(line, scorecard.Better, scorecard.NotBetter) {
			line.Logged = h.Log.InUse
			return line, note
		}
		note = fmt.Sprintf("new rows will show whether release %d is better; otherwise ", h.Release)
	}
	// One node's validation rows are often too few to prove a real lead, so any lead is enough.
	if validation == nil || leads(validation) {
		return nil, ""
	}
	return validation, ""
}

func leads(line *livequality.Headline) bool {
	if isError(line.Metric) {
		return line.Served < line.Baseline
	}
	return line.Served > line.Baseline
}

func hasVerdict(line *livequality.Headline, anyOf ...scorecard.Verdict) bool {
	return line != nil && slices.Contains(anyOf, line.Verdict)
}

// isError reports whether lower values of a metric are better.
func isError(metric string) bool {
	return slices.Contains([]string{"rmse", "mae", scorecard.CrossEntropy}, metric)
}
