package monitor

import (
	"fmt"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// checkBaseline raises an alert if the verdict of a model's headline is that it is not clearly
// better than its baseline, or was evaluated on too few rows.
func (a *assessor) checkBaseline(v *modelView) {
	if v.Release == 0 {
		return
	}
	standing := metricfmt.StandingOfModel(v.ModelOverview)
	if len(v.logs.lateInputs) > 0 && standing.Headline.VerdictSource == livequality.SourceLive {
		return
	}
	if r, _ := a.State.Release(v.Model, v.Release); r.ForDevices {
		standing.AdviseForDevices()
	}
	if text, fix := standing.Warning(); text != "" {
		a.add(&choirv1.Concern{Kind: overview.Baseline, Model: v.Model, Job: v.Job,
			Text: fmt.Sprintf("release %d of %s: %s", v.Release, v.Model, text)}, advice.New(fix))
	}
}
