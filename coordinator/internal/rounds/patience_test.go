package rounds

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/attempt"
	choirv1 "choir.example/proto/choir/v1"
)

func TestWhoIsWaitedFor(t *testing.T) {
	const s, computing, trainer = time.Second, choirv1.Stage_STAGE_COMPUTING, choirv1.Stage_STAGE_TRAINER
	for name, c := range map[string]struct {
		job           string
		stage         choirv1.Stage
		open, stalled time.Duration
		spare, needed bool // with the minimum cohort, there after 10 s; without it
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
			p := patience{key: attempt.ID{Job: "job"}, open: c.open, enough: enough, enoughAt: 10 * s,
				lastTime: func(string) time.Duration { return 20 * s }}
			p.nodes = Sightings{"a": {Stalled: c.stalled,
				Progress: &choirv1.Progress{Key: &choirv1.RoundKey{Job: c.job}, Stage: c.stage}}}
			if got := p.lasts([]string{"a", "unknown"}); got != want {
				t.Errorf("%s, enough %v: %v", name, enough, got)
			}
		}
	}
}

// An update that is refused again and again does not keep a round open.
func TestRepeatedBytesAreNoProgress(t *testing.T) {
	p, began := NewPresence(), time.Now()
	for i, done := range []uint64{5, 10, 5, 10, 5} {
		at := began.Add(time.Duration(i) * time.Second)
		one := &choirv1.Progress{Stage: choirv1.Stage_STAGE_UPLOADING, Done: done, Total: 10}
		p.noteReceived("a", one, at)
		p.NotePoll("a", &choirv1.PollRequest{Working: one}, at)
	}
	if _, stalled := p.nodes["a"].task.at(began.Add(time.Minute)); stalled != 59*time.Second {
		t.Errorf("stalled for %v", stalled)
	}
}

// The coordinator that a node uploads to may have an older report than the one that it polls.
func TestLatestReportCounts(t *testing.T) {
	uploaded := Sighting{Report: &choirv1.NodeReport{Version: "old"}, Expires: 1, reportAgo: time.Hour}
	polled := Sighting{Ago: time.Second, Report: &choirv1.NodeReport{Version: "new"}, Expires: 2}
	for _, pair := range [][2]Sighting{{uploaded, polled}, {polled, uploaded}} {
		all := Sightings{"a": pair[0]}
		all.add("a", pair[1])
		if all["a"].Ago != 0 || all["a"].Report.Version != "new" {
			t.Errorf("%+v", all)
		}
	}
}

// For which member a later step of a masked round goes on, two seconds after it began.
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
		p := patience{key: attempt.Of(own), grouped: true, duration: time.Minute, open: 2 * time.Second,
			enough: tt.enough, cohortView: cohortView{nodes: Sightings{"a": {Left: tt.left,
				Stalled:  tt.stalled,
				Progress: &choirv1.Progress{Key: tt.key, Stage: choirv1.Stage_STAGE_COMPUTING}}}}}
		if got := p.advances("a"); got != tt.want {
			t.Errorf("%s: %t", tt.name, got)
		}
	}
}
