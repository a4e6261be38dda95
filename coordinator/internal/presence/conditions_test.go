package presence

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// trackers holds the trackers of coordinators c1 and c2, which share a clock. c1 sends requests and
// c2 responds.
type trackers struct {
	c1, c2         *Tracker
	cfg            Config
	state          *state.State
	now            time.Time
	fetched, limit int // number of conditions fetched; size of the largest response in bytes
}

func newTrackers(t *testing.T) *trackers {
	ts := &trackers{state: state.New(), now: time.Unix(2e9, 0)}
	ts.state.Coordinators = []state.Coordinator{{Name: "c1"}, {Name: "c2"}}
	ts.cfg = Config{Log: fixture.DiscardLogger(), Now: func() time.Time { return ts.now }, Peers: ts,
		Dir: t.TempDir(), Gate: &disk.Gate{}, Box: fixture.NewBox(t)}
	ts.c1, ts.c2 = New(ts.cfg), New(ts.cfg)
	return ts
}

func (ts *trackers) AskResponsive(
	_ context.Context, _ []state.Coordinator, req *choirv1.PresenceRequest,
) map[string]*choirv1.PresenceReply {
	reply := &choirv1.PresenceReply{Protocol: protocol.Current,
		Conditions: ts.c2.LocalConditions(req.Conditions)}
	if len(req.Conditions) == 0 {
		ts.c2.FillReply(req, reply)
	}
	ts.fetched, ts.limit = ts.fetched+len(reply.Conditions), max(ts.limit, proto.Size(reply))
	return map[string]*choirv1.PresenceReply{"c2": reply}
}

func (ts *trackers) poll(ctx context.Context, p *Tracker, node string, req *choirv1.PollRequest) {
	if _, known := ts.state.Nodes[node]; !known {
		ts.state.Nodes[node] = state.Node{}
	}
	p.BeginPoll(ctx, node, req)()
	p.NoteCondition(ctx, node, req)
	p.NoteReport(ctx, node, req.Report, ts.now.Add(time.Hour))
	ts.now = ts.now.Add(time.Millisecond)
}

func (ts *trackers) merged() map[string]Condition {
	ctx := context.Background()
	return ts.c1.Conditions(ctx, ts.state, ts.c1.Fleet(ctx, ts.state))
}

// telling returns a poll with a report. It includes a condition unless withheld is empty.
func telling(withheld string) *choirv1.PollRequest {
	req := &choirv1.PollRequest{Protocol: protocol.Current, Report: &choirv1.NodeReport{Version: "2"}}
	if withheld != "" {
		req.Condition = &choirv1.Condition{Withheld: withheld}
	}
	return req
}

// An older coordinator receives the node's polls but does not support conditions.
func TestAConditionEndsWhenItsNodePollsAnOlderCoordinator(t *testing.T) {
	ts := newTrackers(t)
	ts.poll(t.Context(), ts.c1, "moves", telling("first"))
	ts.poll(t.Context(), ts.c1, "is off", telling("first"))
	ts.now = ts.now.Add(2 * time.Hour)
	ts.c2.BeginPoll(t.Context(), "moves", telling(""))()
	if all := ts.merged(); all["moves"].Decode() != nil || all["is off"].Decode() == nil {
		t.Error(all)
	}
}

func TestConditionsOfOtherCoordinatorsAreCleaned(t *testing.T) {
	ts := newTrackers(t)
	ts.poll(t.Context(), ts.c2, "a", telling("first"))
	outlier, _ := proto.Marshal(&choirv1.Condition{
		Models: []*choirv1.ModelCondition{{Model: "b\nuy", Days: []uint32{1, 2}}}})
	ts.c2.nodes["a"].condition = conditionOf(outlier)
	for range 2 {
		m := ts.merged()["a"].Decode().Models[0]
		if m.Model != "buy" || m.Days != nil || ts.fetched != 1 {
			t.Errorf("%v, fetched %d times", m, ts.fetched)
		}
	}
}

func TestTheNewestConditionWins(t *testing.T) {
	ts, ctx := newTrackers(t), t.Context()
	givenUp, giveUp := context.WithCancel(ctx)
	giveUp()
	step := func(
		what string, ctx context.Context, p *Tracker, req *choirv1.PollRequest, want string,
	) {
		t.Helper()
		ts.poll(ctx, p, "a", req)
		if got := ts.merged()["a"].Decode().GetWithheld(); got != want {
			t.Errorf("after %s: %q, want %q", what, got, want)
		}
	}
	step("a poll", ctx, ts.c1, telling("fir\nst"), "first")
	step("a poll without a change", ctx, ts.c1, telling(""), "first")
	step("a poll that was given up", givenUp, ts.c1, telling("old"), "first")
	step("a move", ctx, ts.c2, telling("second"), "second")
	step("another poll there", ctx, ts.c2, telling(""), "second")
	if ts.fetched != 1 {
		t.Errorf("it was fetched %d times", ts.fetched)
	}
	goodbye := telling("")
	goodbye.Leaving = true
	step("a goodbye elsewhere", ctx, ts.c1, goodbye, "second")
	ts.c1.NoteConnection("a", true)
	step("a start, before it knows what it may tell", ctx, ts.c1, telling(""), "second")
	ts.now = ts.now.Add(firstConditionTimeout)
	step("minutes on a new connection without any", ctx, ts.c1, telling(""), "")
	step("an upgrade", ctx, ts.c2, telling("third"), "third")
	older := telling("")
	older.Report.Version = "1"
	step("the start of another program", ctx, ts.c2, older, "third")
	ts.now = ts.now.Add(firstConditionTimeout)
	step("minutes of that program without any", ctx, ts.c2, older, "")
	step("an upgrade", ctx, ts.c2, telling("fourth"), "fourth")
	ts.state.Nodes["a"] = state.Node{Revoked: true}
	step("a revocation", ctx, ts.c1, telling("fifth"), "")
}

// bulky returns a poll with a condition of 4 kB.
func bulky(text string) *choirv1.PollRequest {
	req := telling("")
	req.Condition = &choirv1.Condition{}
	for range 16 {
		long := strings.Repeat(text, 128)
		req.Condition.Tables = append(req.Condition.Tables,
			&choirv1.TableCondition{Table: long, Refusal: long})
	}
	return req
}

func TestConditionsComeInPages(t *testing.T) {
	ts := newTrackers(t)
	for i := range 1200 {
		ts.poll(t.Context(), ts.c2, fmt.Sprint("n", i), bulky("a"))
	}
	for node, c := range ts.merged() {
		if len(c.encoded) < 4000 {
			t.Fatalf("%s has %d bytes", node, len(c.encoded))
		}
	}
	if ts.fetched != 1200 || ts.limit > 2*conditionPageBytes {
		t.Errorf("%d conditions came in answers of up to %d bytes", ts.fetched, ts.limit)
	}
}

func TestConditionsAreSavedRarely(t *testing.T) {
	ts := newTrackers(t)
	path := filepath.Join(ts.cfg.Dir, conditionsFile)
	writes := func(after time.Duration, final bool) bool {
		_ = os.Remove(path)
		ts.now = ts.now.Add(after)
		if err := ts.c1.saveConditions(final); err != nil {
			t.Fatal(err)
		}
		_, err := os.Stat(path)
		return err == nil
	}
	for i := range 160 { // ten minutes' worth
		ts.poll(t.Context(), ts.c1, fmt.Sprint("n", i), bulky("a"))
	}
	if !writes(time.Minute, false) {
		t.Error("new conditions were not saved")
	}
	ts.poll(t.Context(), ts.c1, "n0", bulky("b"))
	if writes(5*time.Minute, false) || !writes(6*time.Minute, false) {
		t.Error("a change was not saved after ten minutes, or before")
	}
	ts.poll(t.Context(), ts.c1, "n0", bulky("b"))
	if writes(time.Hour, true) {
		t.Error("they were saved without a change")
	}
	ts.poll(t.Context(), ts.c1, "n0", telling("last"))
	if err := ts.c1.Save(); err != nil || !writes(0, true) {
		t.Fatal("they were not saved at the end", err)
	}
	ts.c1 = New(ts.cfg)
	ts.c1.Load()
	if all := ts.merged(); len(all) != 160 || all["n0"].Decode().GetWithheld() != "last" {
		t.Errorf("after a restart there are %d, and n0 has %v", len(all), all["n0"].Decode())
	}
}

func TestASurveyHasTheNewestImportCodes(t *testing.T) {
	ts := newTrackers(t)
	rejected := telling("masked")
	rejected.Condition.Codes = []*choirv1.AlertCode{{Code: "import", Subject: "orders"},
		{Code: "labels", Subject: "staff"}}
	for _, step := range []struct {
		at   *Tracker
		req  *choirv1.PollRequest
		want string
	}{{ts.c2, rejected, "[orders]"}, {ts.c1, telling("masked"), "[]"}, {ts.c2, rejected,
		"[orders]"}} {
		ts.poll(t.Context(), step.at, "a", step.req)
		got := ts.c1.Survey(t.Context(), ts.state, "job", 0)["a"].ImportAlerts
		if fmt.Sprint(got) != step.want {
			t.Errorf("%v, want %s", got, step.want)
		}
	}
}
