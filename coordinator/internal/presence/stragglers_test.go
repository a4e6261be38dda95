package presence

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

func TestWhoIsWaitedFor(t *testing.T) {
	const s = time.Second
	const computing, trainer = choirv1.Stage_STAGE_COMPUTING, choirv1.Stage_STAGE_TRAINER
	tracker := New(Config{})
	tracker.responseTimes.note(&state.State{}, timedStep{}, []string{"a"}, 20*s)
	for name, c := range map[string]struct {
		job           string
		stage         choirv1.Stage
		open, stalled time.Duration
		// whether the node is awaited if the minimum cohort arrived after 10 s, and if not
		spare, needed bool
	}{
		"it trains for an hour":          {"job", computing, 3600 * s, 5 * s, true, true},
		"it died at once":                {"job", computing, 11 * s, 10 * s, false, true},
		"it has stalled for two minutes": {"job", computing, 600 * s, 120 * s, false, true},
		"it has stalled for six":         {"job", computing, 900 * s, 360 * s, false, false},
		"its trainer is slower":          {"job", trainer, 35 * s, s, true, true},
		"its trainer may hang":           {"job", trainer, 45 * s, s, false, true},
		"its trainer hangs":              {"job", trainer, 301 * s, s, false, false},
		"it works for another job":       {"other", computing, 60 * s, s, false, true},
		"it never began":                 {"job", 0, 31 * s, 31 * s, false, false},
	} {
		for enough, want := range map[bool]bool{true: c.spare, false: c.needed} {
			p := StepWaiter{key: attempt.ID{Job: "job"}, open: c.open, enough: enough, enoughAt: 10 * s,
				tracker: tracker}
			p.nodes = Statuses{"a": {Stalled: c.stalled,
				Progress: &choirv1.Progress{Key: &choirv1.RoundKey{Job: c.job}, Stage: c.stage}}}
			if got := p.shouldExtend([]string{"a", "unknown"}); got != want {
				t.Errorf("%s, enough %v: %v", name, enough, got)
			}
		}
	}
}

// The test checks which members a later step of a masked round still waits for, two seconds after
// the step started.
func TestPatienceWithMembers(t *testing.T) {
	own, other := &choirv1.RoundKey{Job: "job"}, &choirv1.RoundKey{Job: "other"}
	for _, tt := range []struct {
		name         string
		key          *choirv1.RoundKey
		stalled      time.Duration
		left, enough bool
		want         bool
	}{
		{"it left after the last step", own, 2500 * time.Millisecond, true, true, false},
		{"its line was cut in this step", own, time.Second, true, true, true},
		{"its group needs it, and it was idle before", own, time.Hour, true, false, true},
		{"it works for another job", other, time.Second, false, true, true},
		{"it hangs in another job", other, time.Minute, false, true, false},
	} {
		p := StepWaiter{key: attempt.Of(own), grouped: true, duration: time.Minute, open: 2 * time.Second,
			enough: tt.enough, cohortView: cohortView{nodes: Statuses{"a": {Left: tt.left,
				Stalled:  tt.stalled,
				Progress: &choirv1.Progress{Key: tt.key, Stage: choirv1.Stage_STAGE_COMPUTING}}}}}
		if got := p.isProgressing("a"); got != tt.want {
			t.Errorf("%s: %t", tt.name, got)
		}
	}
}

// A node that has become slower is cut off once, and gets more time in the next round.
func TestPatienceGrows(t *testing.T) {
	s := &state.State{Jobs: map[string]*state.Job{"job": {State: state.JobRunning}}}
	train, p := timedStep{job: "job", kind: choirv1.RoundKind_ROUND_KIND_TRAIN}, &responseTimes{}
	patience := func() time.Duration { return p.waitLimit(train, []string{"a"}, time.Hour) }
	p.note(s, train, []string{"a"}, 5*time.Second)
	if got := patience(); got != 20*time.Second {
		t.Errorf("%v for a node that needed 5s", got)
	}
	p.recordTimeout(train, []string{"a", "b"}, 20*time.Second)
	if got := patience(); got != 80*time.Second {
		t.Errorf("%v for a node that needed more than 20s", got)
	}
	if got := p.waitLimit(train, []string{"b"}, time.Hour); got != time.Hour {
		t.Errorf("%v for a node that never sent an update", got)
	}
}

// The test checks how long a step waits for an unresponsive node that took 0.1 seconds last time.
func TestWhenAStepGivesUp(t *testing.T) {
	const duration = 10 * time.Minute
	for name, c := range map[string]struct {
		step               choirv1.Step
		enough, experiment bool
		want               time.Duration
	}{
		"the round can do without it": {enough: true, want: 2 * time.Second},
		"the round needs it":          {want: duration},
		"in an experiment":            {enough: true, experiment: true, want: duration},
		"its group can do without it": {choirv1.Step_STEP_SHARES, true, false, 5 * time.Second},
		"its group needs its shares":  {step: choirv1.Step_STEP_SHARES, want: time.Minute},
		"its group needs its update":  {step: choirv1.Step_STEP_INPUT, want: duration},
	} {
		s := &state.State{Jobs: map[string]*state.Job{"job": {State: state.JobRunning}}}
		tracker, nodes := New(Config{Experiment: c.experiment}), []string{"a"}
		step := Step{Attempt: attempt.ID{Job: "job"}, Step: c.step, Timed: true, Duration: duration}
		tracker.BeginStep(step).Note(s, time.Second/10, nodes, true)
		p := tracker.BeginStep(step)
		p.Note(s, c.want, nil, c.enough)
		early := p.ShouldStop(nodes)
		p.Note(s, c.want+time.Millisecond, nil, c.enough)
		if early || !p.ShouldStop(nodes) {
			t.Errorf("%s: it does not give up after %v; earlier: %t", name, c.want, early)
		}
	}
}

// A query waits for a node that is training, and a training round waits for a node that is running
// a query.
func TestPatienceAroundQueries(t *testing.T) {
	jobs := map[string]*state.Job{"query": {Asked: 1}, "a": {}, "b": {}}
	for _, tt := range []struct {
		waits, worksFor string
		open            time.Duration
		want            bool
	}{
		{"query", "a", 10 * time.Second, true},
		{"a", "query", 10 * time.Second, true},
		{"query", "a", time.Minute, false},
		{"a", "b", 10 * time.Second, false},
	} {
		p := StepWaiter{key: attempt.ID{Job: tt.waits}, jobs: jobs, duration: time.Minute, open: tt.open,
			enough: true}
		p.nodes = Statuses{"n": {Progress: &choirv1.Progress{Key: &choirv1.RoundKey{Job: tt.worksFor}}}}
		if got := p.isProgressing("n"); got != tt.want {
			t.Errorf("%+v: %t", tt, got)
		}
	}
}
