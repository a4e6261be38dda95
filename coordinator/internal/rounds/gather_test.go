package rounds

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Who is gone while an attempt waits for it, and who only works. The attempt has been open for ten
// minutes.
func TestAbsent(t *testing.T) {
	now := time.Now()
	before := func(d time.Duration) time.Time { return now.Add(-d) }
	for _, tt := range []struct {
		name   string
		record record
		open   time.Duration
		absent bool
	}{
		{"it works", record{last: before(10 * time.Minute), open: 1}, 10 * time.Minute, false},
		{"its machine was switched off while it worked",
			record{last: before(10 * time.Minute), ended: before(time.Minute)}, 10 * time.Minute, true},
		{"its connection ended a moment ago",
			record{last: before(10 * time.Minute), ended: before(time.Second)}, 10 * time.Minute, false},
		{"it was here before, and got its task elsewhere",
			record{last: before(11 * time.Minute), ended: before(11 * time.Minute)}, 10 * time.Minute,
			false},
		{"this coordinator has started since", record{last: before(time.Minute),
			ended: before(time.Minute), recalled: true}, 10 * time.Minute, false},
		{"gRPC closed its connection", record{last: before(40 * time.Minute),
			ended: before(10 * time.Minute)}, 40 * time.Minute, false},
	} {
		rs := &Rounds{Proposer: &cluster.Proposer{Peers: cluster.NewPeers("c1", nil, nil)},
			Presence: NewPresence(), Config: Config{Now: func() time.Time { return now }}}
		rs.Presence.nodes["a"] = &tt.record
		got := rs.look(t.Context(), state.New(), &choirv1.RoundKey{Job: "job"}, tt.open)
		if got.nodes["a"].Left != tt.absent {
			t.Errorf("%s: %+v", tt.name, got.nodes)
		}
	}
}

// A node that has become slower is cut off once, and waited for longer the next time.
func TestPatienceGrows(t *testing.T) {
	s := &state.State{Jobs: map[string]*state.Job{"job": {State: state.JobRunning}}}
	train, p := timedStep{job: "job", kind: choirv1.RoundKind_ROUND_KIND_TRAIN}, &responseTimes{}
	patience := func() time.Duration { return p.waitLimit(train, []string{"a"}, time.Hour) }
	p.note(s, train, []string{"a"}, 5*time.Second)
	if got := patience(); got != 20*time.Second {
		t.Errorf("%v for a node that needed 5s", got)
	}
	p.cut(train, []string{"a", "b"}, 20*time.Second)
	if got := patience(); got != 80*time.Second {
		t.Errorf("%v for a node that needed more than 20s", got)
	}
	if got := p.waitLimit(train, []string{"b"}, time.Hour); got != time.Hour {
		t.Errorf("%v for a node that never sent an update", got)
	}
}
