package presence

import (
	"context"
	"testing"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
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
		p := New(Config{Now: func() time.Time { return now }, Peers: peers{}})
		p.nodes["a"] = &tt.record
		got := p.surveyCohort(t.Context(), state.New(), attempt.ID{Job: "job"}, tt.open)
		if got.nodes["a"].Left != tt.absent {
			t.Errorf("%s: %+v", tt.name, got.nodes)
		}
	}
}

// The coordinator that a node uploads to may have an older report than the one that it polls.
func TestLatestReportCounts(t *testing.T) {
	uploaded := Status{Report: &choirv1.NodeReport{Version: "old"}, Expires: 1, reportAgo: time.Hour}
	polled := Status{Ago: time.Second, Report: &choirv1.NodeReport{Version: "new"}, Expires: 2}
	for _, pair := range [][2]Status{{uploaded, polled}, {polled, uploaded}} {
		all := Statuses{"a": pair[0]}
		all.add("a", pair[1])
		if all["a"].Ago != 0 || all["a"].Report.Version != "new" {
			t.Errorf("%+v", all)
		}
	}
}

// peers are other coordinators, by name.
type peers map[string]*Tracker

func (all peers) AskResponsive(
	_ context.Context, _ []state.Coordinator, req *choirv1.PresenceRequest,
) map[string]*choirv1.PresenceReply {
	replies := map[string]*choirv1.PresenceReply{}
	for name, p := range all {
		replies[name] = &choirv1.PresenceReply{Protocol: protocol.Current}
		p.Answer(req, replies[name])
	}
	return replies
}
