package monitor

import (
	"fmt"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// checkBaseline raises a critical alert if a model is clearly worse than its baseline, on any node
// or in its headline. It warns if the headline is not clearly better, or rests on too few rows.
func (a *assessor) checkBaseline(v *modelView) {
	if v.Release == 0 {
		return
	}
	late := len(v.logs.lateInputs) > 0 // their alert explains bad live results
	if v.failure != nil && !late {
		a.addFailure(v)
		return
	}
	standing := metricfmt.StandingOfModel(v.ModelOverview)
	h := standing.Headline
	if late && h.VerdictSource == livequality.SourceLive {
		return
	}
	if v.release.ForDevices {
		standing.AdviseForDevices()
	}
	text, fix := standing.Warning()
	if text == "" {
		return
	}
	// These sources are sums over nodes, so the alert can name none.
	critical := h.IsWorse()
	if r, ok := v.summedResult(h); ok && r.ClearlyWorse() {
		critical = true
		text = metricfmt.DescribeWorse(r, h.Where())
	}
	a.add(&choirv1.Concern{Kind: overview.Baseline, Critical: critical, Model: v.Model, Job: v.Job,
		Text: fmt.Sprintf("release %d of %s: %s", v.Release, v.Model, text)}, advice.New(fix))
}

// summedResult converts a headline that does not beat its baseline on validation rows or in a
// backtest. A backtest has only a row count, so its labels are taken to be like the validation rows'.
func (v *modelView) summedResult(h *metricfmt.Headline) (r scorecard.Result, ok bool) {
	if h.Source == livequality.SourceLive || h.Verdict != scorecard.NotBetter || h.Value == nil ||
		h.Baseline == nil {
		return r, false
	}
	e := v.release.Variants[0].Evaluation
	if v.LiveIsValidation {
		e = v.lastRun
	}
	if r, ok = resultOn(v.release, e, h); ok && h.Source != livequality.SourceValidation {
		r.Weight *= float64(v.Standing.GetBacktest().GetRows()) / float64(e.Examples)
	}
	return r, ok
}

// resultOn combines a headline's numbers with the sample size of an evaluation of the release.
func resultOn(
	release state.Release, e state.Evaluation, h *metricfmt.Headline,
) (scorecard.Result, bool) {
	v, known := validationOf(release, e)
	r := scorecard.Result{Metric: h.Metric, Model: *h.Value, Baseline: *h.Baseline, Weight: v.Weight}
	if v.Value > 0 {
		r.Evenness = v.MAE / v.Value
	}
	if h.Metric == scorecard.CrossEntropy && e.Baseline.RareGroups > 0 {
		r.Weight = float64(e.Baseline.RareGroups)
	}
	return r, known
}

// addFailure raises the alert for a model that is clearly worse than its baseline on live rows.
func (a *assessor) addFailure(v *modelView) {
	f := v.failure
	text := metricfmt.DescribeWorse(f.Result, "on the live rows of "+overview.Nodes(f.Nodes))
	if f.Pooled {
		text += " over all reporting nodes"
	} else if len(f.Nodes) > 1 {
		text += " on " + overview.Nodes([]string{f.Worst})
	}
	fix := advice.New("ask the node owner what has changed in the rows or their labels; ",
		nodeStatusHint(), "; if the rows are correct, ", retrainHint(v.job))
	mayBeTheRelease := !v.release.IsRollback() && 2*len(f.Nodes) > int(v.Due)
	if v.LiveRelease > 0 && v.LiveRelease < v.Release {
		text += fmt.Sprintf(" (measured for release %d)", v.LiveRelease)
		fix = advice.New("new rows will show whether release ", v.Release, " is better; ", fix)
	} else if before, ok := a.State.RollbackTarget(v.release); ok && mayBeTheRelease {
		fix = advice.New(fix, "; if release ", v.Release, " is the cause, run ",
			advice.Choir("model rollback MODEL --to VERSION", v.Model, before.Version))
	}
	a.add(&choirv1.Concern{Kind: overview.Baseline, Critical: true, Model: v.Model, Job: v.Job,
		Text: fmt.Sprintf("release %d of %s: %s", v.Release, v.Model, text)}, fix, f.Nodes...)
}
