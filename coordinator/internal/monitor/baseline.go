package monitor

import (
	"fmt"
	"slices"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// checkBaseline raises an alert if a model's release is not clearly better than its baseline, was
// evaluated on too few rows, or guesses on live rows. The last case raises no alert of its own if
// the model already has one for its live quality.
func (a *assessor) checkBaseline(v *modelView) {
	if v.Release == 0 {
		return
	}
	standing := metricfmt.StandingOf(v.Standing)
	if r, _ := a.State.Release(v.Model, v.Release); r.ForDevices {
		standing.AdviseForDevices()
	}
	text, fix := standing.Warning()
	degraded := slices.ContainsFunc(v.degradations,
		func(d livequality.Degradation) bool { return d.Fleet })
	if !degraded && !v.isUnmeasured() && baseline.Guesses(v.Live, v.liveWeight) {
		text, fix = fmt.Sprintf("%s is %s on %s, which is not clearly better than %s", v.Live.Title,
			metricfmt.Text(v.Live), format.Count(v.LiveRows, "new row"), baseline.Name(v.Live.Key)),
			metricfmt.BaselineFix
	}
	if text != "" {
		a.add(&choirv1.Concern{Kind: overview.Baseline, Model: v.Model, Job: v.Job, Cure: fix,
			Text: fmt.Sprintf("release %d of %s: %s", v.Release, v.Model, text)})
	}
}
