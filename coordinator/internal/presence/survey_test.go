package presence

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/present/advice"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// The test checks which nodes count as absent and which as merely busy, in an attempt that has been
// open for ten minutes.
func TestAbsent(t *testing.T) {
	now := time.Now()
	before := func(d time.Duration) time.Time { return now.Add(-d) }
	for _, tt := range []struct {
		name   string
		record nodeRecord
		open   time.Duration
		absent bool
	}{
		{"it works", nodeRecord{last: before(10 * time.Minute), open: 1}, 10 * time.Minute, false},
		{"its machine was switched off while it worked",
			nodeRecord{last: before(10 * time.Minute), ended: before(time.Minute)}, 10 * time.Minute, true},
		{"its connection ended a moment ago",
			nodeRecord{last: before(10 * time.Minute), ended: before(time.Second)}, 10 * time.Minute, false},
		{"it was here before, and got its task elsewhere",
			nodeRecord{last: before(11 * time.Minute), ended: before(11 * time.Minute)}, 10 * time.Minute,
			false},
		{"this coordinator has started since", nodeRecord{last: before(time.Minute),
			ended: before(time.Minute), restored: true}, 10 * time.Minute, false},
		{"gRPC closed its connection", nodeRecord{last: before(40 * time.Minute),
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
		all.merge("a", pair[1])
		if all["a"].Ago != 0 || all["a"].Report.Version != "new" {
			t.Errorf("%+v", all)
		}
	}
}

// peers holds the trackers of the other coordinators, by name.
type peers map[string]*Tracker

func (all peers) AskResponsive(
	_ context.Context, _ []state.Coordinator, req *choirv1.PresenceRequest,
) map[string]*choirv1.PresenceReply {
	replies := map[string]*choirv1.PresenceReply{}
	for name, p := range all {
		replies[name] = &choirv1.PresenceReply{Protocol: protocol.Current}
		p.FillReply(req, replies[name])
	}
	return replies
}

// withTwo runs a test with a coordinator, a peer that it queries, and a running job.
func withTwo(t *testing.T, test func(t *testing.T, here, there *Tracker, s *state.State)) {
	synctest.Test(t, func(t *testing.T) {
		there := New(Config{Now: time.Now})
		test(t, New(Config{Now: time.Now, Peers: peers{"c2": there}}), there,
			&state.State{Jobs: map[string]*state.Job{"job": {Name: "job", State: state.JobRunning}}})
	})
}

func TestCoordinatorThatHeardANodeLastKnowsBest(t *testing.T) {
	withTwo(t, func(t *testing.T, here, there *Tracker, s *state.State) {
		call(here, "moved", &choirv1.PollRequest{})
		here.NoteConnection("moved", false)
		call(here, "left", &choirv1.PollRequest{})
		time.Sleep(10 * time.Second)
		call(there, "moved", &choirv1.PollRequest{Protocol: protocol.V2})
		call(there, "left", &choirv1.PollRequest{Leaving: true})
		got, want := here.PresentNodes(t.Context(), s), map[string]uint32{"moved": protocol.V2}
		if !maps.Equal(got, want) {
			t.Errorf("present are %v, want %v", got, want)
		}
	})
}

func TestSurveySaysWhoCannotTakePartInAJob(t *testing.T) {
	withTwo(t, func(t *testing.T, here, there *Tracker, s *state.State) {
		call(there, "a", &choirv1.PollRequest{Unfit: []*choirv1.Unfit{{Job: "job", Reason: "no rows"}}})
		call(there, "b", &choirv1.PollRequest{})
		s.Jobs["job"].Broken = []string{"b"}
		all := here.Survey(t.Context(), s, "job", 0)
		if all["a"].Unfit.String() != "no rows" ||
			!strings.Contains(all["b"].Unfit.String(), "incorrect masks") {
			t.Errorf("for the job: %+v", all)
		}
		all = here.Survey(t.Context(), s, "other", 0)
		if len(all) != 2 || all["a"].Unfit.String()+all["b"].Unfit.String() != "" {
			t.Errorf("for another job: %+v", all)
		}
	})
}

func TestAnUpdateOutdatesWhatNodesHoldAgainstAJob(t *testing.T) {
	withTwo(t, func(t *testing.T, here, there *Tracker, s *state.State) {
		old, now := state.Digest{1}, state.Digest{2}
		s.Jobs["job"].Terms = now
		unfit := func(terms []byte) *choirv1.PollRequest {
			return &choirv1.PollRequest{Unfit: []*choirv1.Unfit{{Job: "job", Reason: "x", Terms: terms}}}
		}
		call(here, "before, here", unfit(old[:]))
		call(there, "before, there", unfit(old[:]))
		call(there, "since", unfit(now[:]))
		call(there, "older program", unfit(nil))
		all := here.Survey(t.Context(), s, "job", 0)
		for node, want := range map[string]string{"before, here": "", "before, there": "", "since": "x",
			"older program": "x"} {
			if one, heard := all[node]; !heard || one.Unfit.String() != want {
				t.Errorf("%s: %+v, want the reason %q", node, one, want)
			}
		}
	})
}

// Declines apply to their own attempt, whichever coordinator received them. The most common reason
// is listed first.
func TestDeclinesAreMerged(t *testing.T) {
	withTwo(t, func(t *testing.T, here, there *Tracker, s *state.State) {
		id := attempt.ID{Job: "job", Round: 1, Number: 2}
		decline := func(p *Tracker, node string, id attempt.ID, reason string, used bool) {
			p.Declines.Note(s, node, []*choirv1.Decline{{Key: id.Key(), Reason: reason, Used: used}})
		}
		decline(here, "a", id, "battery", false)
		decline(here, "b", id, "no rows", false)
		decline(there, "b", id, "no rows", false)
		decline(there, "c", id, "no rows\x1b", true)
		decline(there, "d", attempt.ID{Job: "job", Round: 1, Number: 1}, "earlier", true)
		const want = "b, c declined: no rows; a declined: battery"
		if got := here.WhyDeclined(t.Context(), s, id); got.String() != want {
			t.Errorf("%q, want %q", got, want)
		}
		if got := here.Unmasked(t.Context(), s, id); !slices.Equal(got, []string{"c"}) {
			t.Errorf("unmasked by %v", got)
		}
		p := here.BeginStep(Step{Attempt: id})
		p.Refresh(t.Context(), s, 0, time.Now())
		if lost := p.Lost(s); !lost("a") || !lost("c") || lost("d") {
			t.Errorf("lost are a: %t, c: %t, d: %t", lost("a"), lost("c"), lost("d"))
		}
	})
}

func TestSlowNodesComeLeastAdvancedFirst(t *testing.T) {
	withTwo(t, func(t *testing.T, here, there *Tracker, s *state.State) {
		id, earlier := attempt.ID{Job: "job", Round: 2}, attempt.ID{Job: "job", Round: 1}
		there.NoteReceived("a", &choirv1.Progress{Key: id.Key(), Stage: choirv1.Stage_STAGE_UPLOADING})
		call(there, "a", &choirv1.PollRequest{})
		for node, at := range map[string]attempt.ID{"b": id, "c": earlier} {
			call(here, node, &choirv1.PollRequest{
				Working: &choirv1.Progress{Key: at.Key(), Stage: choirv1.Stage_STAGE_COMPUTING}})
		}
		there.Declines.Note(s, "d", []*choirv1.Decline{{Key: id.Key()}})
		slow, _ := here.Slow(t.Context(), s, id, time.Minute, []string{"a", "b", "c", "d"})
		got := ""
		for _, n := range slow {
			got += n.Node
		}
		if got != "cba" || slow[0].Progress != nil {
			t.Errorf("slow are %v", slow)
		}
	})
}

func TestASlowNodeThatRestsIsNotAway(t *testing.T) {
	ts := newTrackers(t)
	ts.poll(t.Context(), ts.c1, "a", &choirv1.PollRequest{Resting: true})
	ts.poll(t.Context(), ts.c1, "b", &choirv1.PollRequest{Leaving: true})
	slow, _ := ts.c1.Slow(t.Context(), ts.state, attempt.ID{Job: "j"}, time.Minute,
		[]string{"a", "b"})
	if slow[0].Away || !slow[1].Away {
		t.Error(slow)
	}
}

// The cause that a node reports is relayed between coordinators, unless it is unsafe to display.
func TestCausesOfNodesAreSanitized(t *testing.T) {
	noTable := func(name string) *choirv1.Reason {
		return &choirv1.Reason{Code: string(reasons.NoTable), Args: []*choirv1.Reason{{Text: name}}}
	}
	_, planted := reasonpb.Encode(reasons.Advise("run ", advice.Choir("cluster revoke NODE", "b")))
	withTwo(t, func(t *testing.T, here, there *Tracker, s *state.State) {
		id := attempt.ID{Job: "job", Round: 1, Number: 1}
		for _, c := range []struct {
			cause *choirv1.Reason
			want  string
		}{
			{noTable("t"), "the node has no table t"},
			{noTable("t\x1b[2J"), "as sent"},
			{noTable(strings.Repeat("t", maxText-1)), "as sent"},
			{&choirv1.Reason{Code: "NEWER"}, "as sent"},
			{planted, "as sent"},
			{&choirv1.Reason{Code: string(reasons.OnHold), Args: []*choirv1.Reason{planted}}, "as sent"},
			{&choirv1.Reason{Code: string(reasons.FixUpdate)}, "as sent"},
			{&choirv1.Reason{Code: "NEWER", Args: slices.Repeat([]*choirv1.Reason{{}}, 999)},
				"as sent"},
		} {
			there.Declines.Note(s, "a",
				[]*choirv1.Decline{{Key: id.Key(), Reason: "as sent\n", Cause: c.cause}})
			got := here.Declined(t.Context(), s, id)["a"]
			if got.String() != c.want || got.Sentence() != "as sent" || len(got.Args) > 1 {
				t.Errorf("%.60v became %q with %d arguments", c.cause, got, len(got.Args))
			}
		}
	})
}
