package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/state"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// modelView holds one model's entry in the status overview, and the data from which that entry is
// computed.
type modelView struct {
	*choirv1.ModelOverview
	// release is the model's current release. Its version is 0 if the model has no release.
	release state.Release
	// job is the job that will produce the model's next release. If there is no such job, it is the
	// job that produced the last release. It may be nil.
	job    *state.Job
	series []livequality.NodeReport
	// unreported counts the nodes that should serve the model but report no metrics. It has one
	// count for each reason.
	unreported   reasonCounts
	degradations []livequality.Degradation
	failure      *livequality.Failure
	logs         logFindings
	// measured is the newest release that nodes have measured recently. Unlike LiveRelease, it may be
	// one that a rollback has replaced.
	measured uint64
	// lastRun is the evaluation behind a masked job's Live fields.
	lastRun state.Evaluation
}

// isUnmeasured reports whether the model has live metrics only for earlier releases, and none yet
// for its current release.
func (v *modelView) isUnmeasured() bool { return v.measured > 0 && v.measured < v.Release }

// models returns an overview of each model that has a release or an unfinished job, and raises the
// alerts for these models.
func (a *assessor) models() (out []*choirv1.ModelOverview) {
	views := a.modelViews()
	a.views = views
	for _, n := range a.Nodes {
		a.addNode(n, views)
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	for _, v := range views {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			a.addLiveQuality(v)
		})
	}
	wg.Wait()
	for _, model := range slices.Sorted(maps.Keys(views)) {
		v := views[model]
		a.checkPredictionLogs(v)
		for _, degradation := range v.degradations {
			if len(v.logs.lateInputs) == 0 {
				a.addDegradation(v, degradation)
			}
		}
		a.checkMasked(v)
		a.checkCanary(v.release)
		a.checkBaseline(v)
		out = append(out, v.ModelOverview)
	}
	return out
}

func (a *assessor) modelViews() map[string]*modelView {
	s, views := a.State, map[string]*modelView{}
	of := func(model string) *modelView {
		if views[model] == nil {
			views[model] = &modelView{ModelOverview: &choirv1.ModelOverview{Model: model},
				unreported: reasonCounts{}}
		}
		return views[model]
	}
	for model := range s.Releases {
		r, ok := s.Newest(model)
		if !ok {
			continue
		}
		v := of(model)
		if r.Recalled > 0 && r.IsCanary() {
			r, _ = s.Release(model, r.Canary.After)
		}
		v.Job, v.job = r.Job, s.Jobs[r.Job]
		if r.Recalled == 0 {
			v.release, v.Release, v.Canary = r, r.Version, r.IsCanary()
			v.ReleasedMs, v.Promised = a.Dates.ReleaseTime(r), validationMetric(r)
			v.Standing = s.Standing(r)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[name]
		if spec := j.MustSpec(); !j.Ended() && spec.Model != "" && !j.IsQuery() {
			if v := of(spec.Model); v.job.Ended() || v.job.MustSpec().EveryMs == 0 && spec.EveryMs > 0 {
				v.Job, v.job = name, j
			}
		}
	}
	for _, v := range views {
		if j := v.job; j != nil {
			v.JobState, v.LastRunMs = j.Shown(), cmp.Or(j.Ending.Time, a.Dates.ended[j.Name])
			v.NextRunMs = a.Outlooks[j.Name].NextRun
		}
	}
	return views
}

// jobsOf returns the sorted jobs of some models. An alert that lists them is shown with each model.
func (a *assessor) jobsOf(models []string) (jobs []string) {
	for _, model := range models {
		if v := a.views[model]; v != nil {
			jobs = append(jobs, v.Job)
		}
	}
	return sortedSet(jobs)
}

// metricOf returns a description (key and title) of the primary metric for a release's prediction
// task. The metric's value is not set.
func metricOf(r state.Release) *choirv1.Figure {
	f := r.Task().Figures()[0]
	return &choirv1.Figure{Key: f.Key, Title: f.Title, Lower: f.Lower}
}

// validationMetric returns a release's primary validation metric, or nil if the release was not
// evaluated on real rows.
func validationMetric(r state.Release) *choirv1.Figure {
	e := r.Variants[0].Evaluation
	if r.MadeUp || e.Examples == 0 {
		return nil
	}
	values := e.Shown(r.Task())
	if len(values) == 0 || values[0] == task.Unknown {
		return nil
	}
	metric := metricOf(r)
	metric.Millionths = values[0]
	return metric
}

// addNode adds one node to the per-model summaries in views. For each model that the node should
// serve, it records whether the node serves the current release, and collects the node's live
// metrics.
func (a *assessor) addNode(n Node, views map[string]*modelView) {
	reported := n.Condition.GetModels()
	for _, m := range reported {
		v := views[m.Model]
		if v != nil && v.Release > 0 && a.offlineFor(n) <= weekend {
			v.logs.add(n.Name, m)
		}
		// The NDCG of next baskets must not be mixed with that of events or of a sequence model.
		if v != nil && len(m.Days) > 0 && livequality.LogOf(m) == v.release.Log() {
			a.addReport(v, n.Name, m)
		}
	}
	for _, u := range n.Uptake {
		v := views[u.Model]
		if v == nil || u.Due == 0 || u.State == rollout.Unused {
			continue
		}
		if u.State != rollout.Unknown {
			v.Due++
		}
		if u.State == rollout.Current && !rollout.IsAway(n.NodeStatus) {
			v.Serving++
		}
		at := slices.IndexFunc(reported,
			func(m *choirv1.ModelCondition) bool { return m.Model == u.Model })
		switch why := whyNoReports(n); {
		case why != "":
			v.unreported[why]++
		case at >= 0 && slices.ContainsFunc(reported[at].Days, a.isRecent):
		case u.Version != v.Release && a.isProtected(u.Model, u.Version):
			v.unreported["serves a protected release"]++
		case u.VerifiedOnly:
			v.unreported["masks hide the model's table"]++
		case at < 0 && len(reported) == livequality.MaxModels:
			v.unreported[fmt.Sprintf("has reached the limit of %d models per report",
				livequality.MaxModels)]++
		default:
			v.unreported[tooFewOutcomes]++
		}
	}
}

// addReport adds a node's report, which has at least one point, to a model's live metrics. After a
// rollback, the points of the replaced releases do not describe what is served.
func (a *assessor) addReport(v *modelView, node string, m *choirv1.ModelCondition) {
	report := livequality.NodeReport{Node: node, Condition: m}
	last, version := m.Days[len(m.Days)-1], m.Release
	if v.release.IsRollback() {
		r, ok := a.State.Release(v.Model, version)
		switch {
		case version == v.Release || version == 0: // 0 is unknown
			// The last point measured this release, even if the node's clock is behind.
			report.Since = min(last, livequality.DayOf(time.UnixMilli(v.ReleasedMs))+1)
		case ok && r.Variants[0].Blob == v.release.Variants[0].Blob:
			report.Since, version = last, v.Release
		default:
			report.Since = last + 1
		}
	}
	v.series = append(v.series, report)
	if a.isRecent(last) && version <= v.Release {
		v.measured = max(v.measured, version)
		if report.Since <= last {
			v.LiveRelease = max(v.LiveRelease, version)
		}
	}
}

// isRecent reports whether a node's report from the given day is recent enough to be used. It
// rejects a report that is dated later than tomorrow. Such a report comes from a node whose clock
// is ahead, and would count as recent for too long.
func (a *assessor) isRecent(day uint32) bool {
	today := livequality.DayOf(a.Now)
	return day <= today+1 && day+livequality.RecentDays > today
}

// addLiveQuality adds a model's live metrics to its summary v. It modifies only v, so it can run
// concurrently for different models.
func (a *assessor) addLiveQuality(v *modelView) {
	if v.Release == 0 {
		v.Blind = noRelease
		return
	}
	if v.Blind = cmp.Or(WhyNoMetrics(a.State), whyProtected(a.State, v.release)); v.Blind != "" {
		return
	}
	rare := v.Standing.GetMetric().GetKey() == scorecard.CrossEntropy
	found := a.Assessments.of(v.Model, metricOf(v.release), rare, livequality.DayOf(a.Now), v.series)
	v.Live, v.LiveRows, v.LiveNodes = found.Live, found.Rows, found.Nodes
	v.LiveBaselines, v.LiveScorecard, v.failure = found.Baselines, found.Scorecard, found.Failure
	v.Curve, v.degradations, v.Blind = found.Curve, found.Degradations, v.unreported.String()
	if v.Live == nil && v.isUnmeasured() {
		v.Blind = "no node has reported metrics since the rollback"
	} else if v.Live == nil && v.Blind == "" {
		v.Blind = "no node that serves the model reports metrics"
	}
	if len(v.Curve) > 0 {
		v.Releases = a.releasesSince(v.Model, int64(v.Curve[0].Day)*day.Milliseconds())
	}
}

// releasesSince returns a model's releases since a time in Unix milliseconds, oldest first. The
// list includes the release that was current at that time. If there are more than 200 releases,
// only the newest 200 are returned.
func (a *assessor) releasesSince(model string, ms int64) (points []*choirv1.ReleasePoint) {
	const limit = 200
	for _, r := range slices.Backward(a.State.Releases[model]) {
		if n := len(points); n == limit || n > 0 && points[n-1].TimeMs <= ms {
			break
		}
		if r.Withheld() == "" {
			points = append(points,
				&choirv1.ReleasePoint{Version: r.Version, TimeMs: a.Dates.ReleaseTime(r),
					Promised: validationMetric(r)})
		}
	}
	slices.Reverse(points)
	return points
}

func (a *assessor) addDegradation(v *modelView, degradation livequality.Degradation) {
	c := &choirv1.Concern{Kind: overview.Quality, Critical: degradation.Fleet, Model: v.Model,
		Job: v.Job, Text: fmt.Sprintf("model %s: %s", v.Model, degradation.Text)}
	if !degradation.Fleet {
		c.Text += " on " + overview.Nodes(degradation.Nodes)
		fix := advice.New("ask the node owner what has changed in the rows or their labels; ",
			nodeStatusHint())
		a.add(c, fix, degradation.Nodes...)
		return
	}
	fix := advice.New("check the nodes' exports; if the cause is concept drift, ", retrainHint(v.job))
	if v.isUnmeasured() {
		c.Text += fmt.Sprintf(" (release %d)", v.measured)
		fix = advice.New("check the nodes' exports; new rows will show whether release ", v.Release,
			" performs better; nodes report one value per day (UTC), so this alert stays until they ",
			"have measured it on a later day's rows")
	} else if before, ok := a.State.RollbackTarget(v.release); ok {
		fix = advice.New(fix, "; if release ", v.Release, " is the cause, run ",
			advice.Choir("model rollback MODEL --to VERSION", v.Model, before.Version))
	}
	c.Text += "; it affects " + overview.Nodes(degradation.Nodes)
	a.add(c, fix, degradation.Nodes...)
}

// retrainHint returns advice on how to retrain a job's model on the newest rows. The job may be
// nil.
func retrainHint(j *state.Job) advice.Text {
	switch {
	case j.Ended() || j.MustSpec().EveryMs == 0:
		return advice.New("retrain with ", advice.Choir("job submit FILE"),
			"; in the file, give the job a new name and set model to this model's name")
	case j.State == state.JobPaused:
		return advice.New("run ", advice.Choir("job resume JOB", j.Name))
	}
	return advice.New("the next runs of job ", j.Name, " will train on the new data")
}

// firstAfter returns the first published release after the given version for which fits(release) is
// true. If there is none, the result has version 0.
func (a *assessor) firstAfter(
	model string, version uint64, fits func(state.Release) bool,
) state.Release {
	all := a.State.Releases[model]
	at, _ := slices.BinarySearchFunc(all, version+1,
		func(r state.Release, v uint64) int { return cmp.Compare(r.Version, v) })
	for _, r := range all[at:] {
		if r.Withheld() == "" && fits(r) {
			return r
		}
	}
	return state.Release{}
}
