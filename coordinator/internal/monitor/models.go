package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// modelView is a model's overview, and what it is made from.
type modelView struct {
	*choirv1.ModelOverview
	release state.Release // version 0 if there is none
	job     *state.Job    // that makes its next release, or else made the last; may be nil
	series  []livequality.NodeReport
	untold  tally // nodes that should have it and tell no figures, by reason
	falls   []livequality.Degradation
}

// isUnmeasured reports whether the live figures are all of earlier releases.
func (v *modelView) isUnmeasured() bool { return v.LiveRelease > 0 && v.LiveRelease < v.Release }

// models describes each model that has a release or a job under way, and adds their concerns.
func (a *assessor) models() (out []*choirv1.ModelOverview) {
	views := a.modelViews()
	for _, n := range a.Nodes {
		a.count(n, views)
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	for _, v := range views {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			a.measure(v)
		})
	}
	wg.Wait()
	for _, model := range slices.Sorted(maps.Keys(views)) {
		v := views[model]
		for _, fall := range v.falls {
			a.addFall(v, fall)
		}
		a.checkCanary(v.release)
		out = append(out, v.ModelOverview)
	}
	return out
}

func (a *assessor) modelViews() map[string]*modelView {
	s, views := a.State, map[string]*modelView{}
	of := func(model string) *modelView {
		if views[model] == nil {
			views[model] = &modelView{ModelOverview: &choirv1.ModelOverview{Model: model},
				untold: tally{}}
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
			v.ReleasedMs, v.Promised = a.Dates.of(r), promised(r)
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

// metricOf returns the first metric of a release's task, without a value.
func metricOf(r state.Release) *choirv1.Figure {
	f := r.Task().Figures()[0]
	return &choirv1.Figure{Key: f.Key, Title: f.Title, Lower: f.Lower}
}

// promised returns a release's first metric, or nil if it was not measured on real rows.
func promised(r state.Release) *choirv1.Figure {
	e := r.Variants[0].Evaluation
	if r.MadeUp || e.Examples == 0 {
		return nil
	}
	values := e.Figures(r.Task())
	if len(values) == 0 || values[0] == task.Unknown {
		return nil
	}
	metric := metricOf(r)
	metric.Millionths = values[0]
	return metric
}

// count adds a node to the models that it should have, and its figures to theirs.
func (a *assessor) count(n Node, views map[string]*modelView) {
	told := n.Condition.GetModels()
	for _, m := range told {
		if v := views[m.Model]; v != nil && len(m.Days) > 0 {
			v.series = append(v.series, livequality.NodeReport{Node: n.Name, Condition: m})
			if a.isRecent(m.Days[len(m.Days)-1]) && m.Release <= v.Release {
				v.LiveRelease = max(v.LiveRelease, m.Release)
			}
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
		if u.State == rollout.Current {
			v.Serving++
		}
		at := slices.IndexFunc(told, func(m *choirv1.ModelCondition) bool { return m.Model == u.Model })
		switch why := whyBlind(n); {
		case why != "":
			v.untold[why]++
		case at >= 0 && slices.ContainsFunc(told[at].Days, a.isRecent):
		case u.Version != v.Release && a.isProtected(u.Model, u.Version):
			v.untold["it holds a protected release"]++
		case at < 0 && len(told) == livequality.MaxModels:
			v.untold[fmt.Sprintf("it tells of %d models at most", livequality.MaxModels)]++
		default:
			v.untold[tooFewOutcomes]++
		}
	}
}

// isRecent reports whether what a node saw on a day still stands for it. A day after tomorrow comes
// from a clock that is ahead, and would never grow old.
func (a *assessor) isRecent(day uint32) bool {
	today := livequality.DayOf(a.Now)
	return day <= today+1 && day+livequality.RecentDays > today
}

// measure adds the live quality to a view. It changes nothing else.
func (a *assessor) measure(v *modelView) {
	if v.Release == 0 {
		v.Blind = noRelease
		return
	}
	if v.Blind = cmp.Or(WhyNoFigures(a.State), whyProtected(a.State, v.release)); v.Blind != "" {
		return
	}
	promise := v.Promised
	if measured, ok := a.State.Release(v.Model, v.LiveRelease); ok && v.isUnmeasured() {
		promise = promised(measured)
	}
	metric := metricOf(v.release)
	if promise.GetKey() == metric.Key {
		metric = promise
	}
	found := a.Assessments.of(v.Model, metric, metric == promise, livequality.DayOf(a.Now), v.series)
	v.Live, v.LiveRows, v.LiveNodes = found.Live, found.Rows, found.Nodes
	v.Curve, v.falls, v.Blind = found.Curve, found.Degradations, v.untold.String()
	if v.Live == nil && v.Blind == "" {
		v.Blind = "no node serves it and tells figures"
	}
	if len(v.Curve) > 0 {
		v.Releases = a.releasesSince(v.Model, int64(v.Curve[0].Day)*day.Milliseconds())
	}
}

// releasesSince returns the newest published releases from a Unix time on, oldest first. They begin
// with the one that was the newest at that time.
func (a *assessor) releasesSince(model string, ms int64) (points []*choirv1.ReleasePoint) {
	const most = 200
	for _, r := range slices.Backward(a.State.Releases[model]) {
		if n := len(points); n == most || n > 0 && points[n-1].TimeMs <= ms {
			break
		}
		if r.Withheld() == "" {
			points = append(points,
				&choirv1.ReleasePoint{Version: r.Version, TimeMs: a.Dates.of(r), Promised: promised(r)})
		}
	}
	slices.Reverse(points)
	return points
}

func (a *assessor) addFall(v *modelView, fall livequality.Degradation) {
	c := &choirv1.Concern{Kind: overview.Quality, Critical: fall.Fleet, Model: v.Model,
		Job: v.Job, Text: fmt.Sprintf("model %s: %s", v.Model, fall.Text)}
	if !fall.Fleet {
		c.Text += " on " + overview.Nodes(fall.Nodes)
		c.Cure = "ask the owner what has changed in the rows or their labels; " + askNode
		a.add(c, fall.Nodes...)
		return
	}
	c.Cure = "check the nodes' exports; if the world has changed, " + relearn(v.job)
	if v.isUnmeasured() {
		c.Text += fmt.Sprintf(" (release %d)", v.LiveRelease)
		c.Cure = fmt.Sprintf("check the nodes' exports; the next rows will tell whether release %d "+
			"does better", v.Release)
	} else if before, ok := a.before(v.release); ok {
		c.Cure += fmt.Sprintf("; if release %d is at fault: choir model rollback %s --to %d",
			v.Release, v.Model, before.Version)
	}
	c.Text += "; it affects " + overview.Nodes(fall.Nodes)
	a.add(c, fall.Nodes...)
}

// relearn says how a job's model comes to learn from the newest rows. j may be nil.
func relearn(j *state.Job) string {
	switch {
	case j.Ended() || j.MustSpec().EveryMs == 0:
		return "train anew with choir job submit FILE; its job needs a new name, and this model's in " +
			"the key model"
	case j.State == state.JobPaused:
		return "run choir job resume " + j.Name
	}
	return "the next runs of job " + j.Name + " learn it"
}

// before returns the newest release with another model that a rollback can bring back.
func (a *assessor) before(r state.Release) (state.Release, bool) {
	for _, old := range slices.Backward(a.State.Releases[r.Model]) {
		if old.Version < cmp.Or(r.From, r.Version) && !old.Deleted && old.Withheld() == "" &&
			old.Variants[0].Blob != r.Variants[0].Blob {
			return old, true
		}
	}
	return state.Release{}, false
}

// firstAfter returns the first published release after a version that fits; version 0 if none.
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
