package rounds

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// The test checks which nodes are invited. Each letter is a node, and each case lists the statuses
// that the coordinators have for the nodes.
func TestSelection(t *testing.T) {
	type fleet = presence.Statuses
	here := presence.Status{Protocol: protocol.Floor}
	gone := presence.Status{Protocol: protocol.Floor, Ago: time.Minute, Left: true}
	lost := presence.Status{Protocol: protocol.Floor, Ago: 30 * time.Hour, Left: true}
	busy, unfit := here, here
	busy.Working, unfit.Unfit = "job", reasons.New(reasons.NoData)
	closed := &state.Round{Number: 1, Phase: state.PhaseClosed,
		Accepted: map[string]state.Acceptance{"a": {}, "b": {}, "c": {}}}
	tried := &state.Round{Number: 2, Attempt: 1, Phase: state.PhaseAbandoned,
		Cohort: []string{"a", "b"}, Accepted: map[string]state.Acceptance{"a": {}}}
	for _, tt := range []struct {
		name   string
		known  fleet
		rounds []*state.Round
		goal   uint32
		waited time.Duration
		free   string
		opens  bool
	}{
		{"all are there", fleet{"a": here, "b": here, "c": here, "d": here}, nil, 0, 0,
			"abcd", true},
		{"before the first round nodes may be starting", fleet{"a": here, "b": here}, nil,
			0, 0, "ab", false},
		{"but not for ever", fleet{"a": here, "b": here}, nil, 0, time.Minute, "ab", true},
		{"one was switched off", fleet{"a": here, "b": here, "c": here, "d": gone}, nil, 0,
			0, "abc", true},
		{"one was switched off last week",
			fleet{"a": here, "b": here, "c": here, "d": lost}, nil, 0, 0, "abc", true},
		{"who was away all day does not count",
			fleet{"a": here, "b": here, "c": lost, "d": lost}, nil, 0, 0, "ab", true},
		{"two shops at night are not the fleet", fleet{"a": here, "b": gone, "c": gone,
			"d": gone}, nil, 0, time.Hour, "a", false},
		{"one cannot take part, and is not waited for",
			fleet{"a": here, "b": here, "c": unfit, "d": unfit}, nil, 0, 0, "ab", true},
		{"one is still at its old task", fleet{"a": here, "b": here, "c": here, "d": busy},
			nil, 0, 0, "abc", true},
		{"who took part in the last round may be moving",
			fleet{"a": here, "b": here, "c": gone, "d": gone}, []*state.Round{closed}, 0, 0,
			"ab", false},
		{"for a moment", fleet{"a": here, "b": here, "c": gone, "d": gone},
			[]*state.Round{closed}, 0, 4 * time.Second, "ab", true},
		{"a further attempt leaves out who was late",
			fleet{"a": here, "b": here, "c": here, "d": here}, []*state.Round{closed, tried},
			2, 0, "acd", true},
		{"unless there are too few others", fleet{"a": here, "b": here, "c": gone,
			"d": gone}, []*state.Round{tried}, 2, 2 * time.Second, "ab", true},
		{"and not at once", fleet{"a": here, "b": here, "c": gone, "d": gone},
			[]*state.Round{tried}, 2, 0, "a", false},
	} {
		s := &state.State{Nodes: map[string]state.Node{"a": {}, "b": {}, "c": {}, "d": {}}}
		job := &choirv1.JobSpec{Name: "job", MinimumCohort: 2, Goal: tt.goal, WaitMs: 20_000}
		j := &state.Job{Name: "job", State: state.JobRunning, Rounds: tt.rounds}
		key := &choirv1.RoundKey{Job: "job", Round: 2, Attempt: uint32(1 + len(tt.rounds)/2)}
		if len(tt.rounds) == 1 && tt.rounds[0] == tried {
			key.Attempt = 2
		}
		got := (&Rounds{}).selection(s, j, job, key, tt.known, tt.waited)
		if free := strings.Join(got.free, ""); free != tt.free || got.enough(job, tt.waited) != tt.opens {
			t.Errorf("%s: free are %s, opens %v, want %s, %v (%s)", tt.name, free, !tt.opens, tt.free,
				tt.opens, fmt.Sprintf("%+v", got))
		}
	}
}

// A job configures the percentage of recently seen nodes that its rounds need, and the period that
// counts as recent.
func TestShareOfNodesIsSet(t *testing.T) {
	here, gone := presence.Status{Protocol: protocol.Floor},
		presence.Status{Protocol: protocol.Floor, Ago: 2 * time.Hour, Left: true}
	s := &state.State{Nodes: map[string]state.Node{"a": {}, "b": {}, "c": {}, "d": {}}}
	for _, tt := range []struct {
		percent uint32
		seen    time.Duration
		need    int
	}{{0, 0, 2}, {75, 0, 3}, {100, 0, 4}, {100, time.Hour, 2}} {
		job := &choirv1.JobSpec{Name: "job", MinimumCohort: 1, PresentPercent: tt.percent,
			SeenMs: uint64(tt.seen / time.Millisecond)}
		j := &state.Job{Name: "job", State: state.JobRunning}
		got := (&Rounds{}).selection(s, j, job, &choirv1.RoundKey{Job: "job", Round: 1, Attempt: 1},
			presence.Statuses{"a": here, "b": here, "c": gone, "d": gone}, 0)
		if got.need != tt.need {
			t.Errorf("%d %% of those heard in %v: %d nodes are needed, want %d", tt.percent, tt.seen,
				got.need, tt.need)
		}
	}
}

// Each query is a separate job, so the leader must discard its records of jobs that the state has
// deleted.
func TestLeftOutForgetsDeletedJobs(t *testing.T) {
	rs := &Rounds{leftOut: map[string]string{"deleted": "n1: old", "other": "n1: old"}}
	rs.logExcluded(&state.State{Jobs: map[string]*state.Job{"other": {}, "new": {}}}, "new", nil)
	if _, kept := rs.leftOut["deleted"]; kept || rs.leftOut["other"] == "" {
		t.Errorf("it remembers %v", rs.leftOut)
	}
}
