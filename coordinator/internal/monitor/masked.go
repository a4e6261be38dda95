package monitor

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Nodes report no live metrics for a masked job. However, each run evaluates the served model in
// order to decide on a release. This file reads those sums from the state, and asks nodes for
// nothing.

// referencePeriod is how long a replaced release remains a reference for its successors. The run
// that measures a drop often releases a slightly better model, which must not hide the drop.
const referencePeriod = 14 * day

const (
	measuredByRuns = "the job is masked, so only its runs measure the model, on validation rows " +
		"summed over nodes"
	notCompared = "; a drop would not be detected, because the last run evaluated too few rows, " +
		"or other nodes than recent releases did"
)

// checkMasked fills the Live fields of a recurring masked job's model with the validation metrics
// of the job's last evaluation round, and raises an alert if the metric has dropped.
func (a *assessor) checkMasked(v *modelView) {
	j := v.job
	if v.Release == 0 || v.Live != nil || j.Ended() || !j.Declared().NeedsSets() ||
		j.MustSpec().EveryMs == 0 {
		return
	}
	round, e := lastEvaluation(j, v.release)
	// A round that makes a release drops the sums that hold a recommender's baselines. Only that
	// release keeps them.
	if v.release.Log() != nil && e.Sums == nil {
		own, t := v.release.Variants[0].Evaluation, v.release.Task()
		if own.Examples != e.Examples || !slices.Equal(own.Figures(t), e.Figures(t)) {
			return
		}
		e = own
	}
	now, known := validationOf(v.release, e)
	if !known {
		return
	}
	v.Live, v.LiveRelease, v.Blind = metricOf(v.release), v.Release, measuredByRuns
	v.Live.Millionths = e.Figures(v.release.Task())[0]
	v.LiveRows, v.LiveNodes, v.lastRun = uint64(e.Examples), uint32(e.Nodes), e
	rerun := v.release // so that the run's verdict needs as many rows as a release's
	rerun.Variants = []state.Variant{{Evaluation: e}}
	rerun.Unmeasured = false
	standing := a.State.Standing(rerun)
	v.LiveIsValidation, v.LiveScorecard, standing.Backtest = true, standing.Scorecard, nil
	// Basket recommenders send no scorecard, but the run has a pooled baseline.
	h := metricfmt.StandingOf(standing).Headline
	if v.LiveScorecard == nil && h.Baseline != nil && h.Metric == v.Live.Key {
		v.LiveBaselines = []*choirv1.Figure{{Key: "baseline", Title: h.BaselineName,
			Millionths: int64(math.Round(*h.Baseline * 1e6))}}
	}
	compared := false
	for _, r := range a.references(v) {
		then := r.Variants[0].Evaluation
		was, _ := validationOf(r, then)
		// Nodes differ, so results from different fixed sets say nothing about a change.
		if !now.Sufficient() || !was.Sufficient() || then.Nodes != e.Nodes ||
			a.Dates.evaluators(r.Job, r.Round) != a.Dates.evaluators(j.Name, round) {
			continue
		}
		compared = true
		if now.WorseThan(was, v.Live.Key) {
			a.addMaskedDegradation(v, r, now.Value, was.Value)
			return
		}
	}
	if !compared {
		v.Blind += notCompared
	}
}

// lastEvaluation returns the number of the job's last evaluation round, and its result for a
// release's model. The result is empty if that round did not evaluate the model, as after a
// rollback.
func lastEvaluation(j *state.Job, served state.Release) (uint64, state.Evaluation) {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Phase != state.PhaseClosed || len(r.Candidates) == 0 {
			continue
		}
		at := slices.Index(r.Candidates, served.Variants[0].Blob)
		if at < 0 {
			break
		}
		if r.Evaluation[at].Examples > 0 {
			return r.Number, r.Evaluation[at]
		}
	}
	return 0, state.Evaluation{}
}

// validationOf converts an evaluation of a release's model. It returns false if the metric is
// unknown or covers too few rows to be shown.
func validationOf(r state.Release, e state.Evaluation) (v livequality.Validation, known bool) {
	values := e.Shown(r.Task())
	if e.Examples < livequality.MinRows || len(values) == 0 || values[0] == task.Unknown {
		return v, false
	}
	v.Value, v.Weight = float64(values[0])/1e6, float64(cmp.Or(e.Baseline.Groups, e.Examples))
	switch metricOf(r).Key {
	case "auc":
		rare := min(float64(e.Baseline.RareGroups), v.Weight/2)
		v.Weight = rare * (v.Weight - rare) / v.Weight
	case "rmse":
		v.MAE = float64(values[1]) / 1e6
	}
	return v, true
}

// references returns the releases whose validation metrics the served model should still reach,
// newest first: its own, and those of its job that were served within referencePeriod. It omits
// releases from before a job update, which may have lowered the metric on purpose.
func (a *assessor) references(v *modelView) []state.Release {
	all := []state.Release{v.release}
	for _, r := range slices.Backward(a.State.Releases[v.Model]) {
		if r.Version >= v.Release || r.Withheld() != "" {
			continue
		}
		replaced := a.Dates.ReleaseTime(all[len(all)-1])
		if a.since(replaced) > referencePeriod || r.Job != v.Job || r.Label != v.release.Label ||
			v.job.Updated != nil && r.Version <= v.job.Updated.Over {
			break
		}
		all = append(all, r)
	}
	return all
}

func (a *assessor) addMaskedDegradation(v *modelView, reference state.Release, now, was float64) {
	nowText, wasText := format.MetricPair(now, was)
	a.add(&choirv1.Concern{Kind: overview.Quality, Critical: true, Model: v.Model, Job: v.Job,
		Text: fmt.Sprintf("model %s: the pooled validation %s of release %d is %s in the last run, "+
			"but was %s when release %d was published", v.Model, v.Live.Title, v.Release, nowText, wasText,
			reference.Version)},
		advice.New("ask the node owners to run ", advice.Choir("node status"),
			" and check their exports; if the cause is concept drift, ", retrainHint(v.job)))
}
