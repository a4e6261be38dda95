package state_test

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/internal/state"
)

const (
	everybody = "abcdefgh"
	kiosks    = "gh"
)

func backedByAll(t *testing.T, settings string) *recurring {
	d := newRecurring(t, 4, settings)
	d.run(everybody, state.RunReleased)
	return d
}

func (d *recurring) tooFew(present string) string {
	return d.before.WhyTooFew(d.job(), time.UnixMilli(d.now),
		func(node string) bool { return strings.Contains(present, node) }).String()
}

// wait simulates the leader for some hours while a job's release is held, and returns the number of
// runs in that time.
func (d *recurring) wait(hours int, present string) (runs int) {
	d.Helper()
	for range hours {
		if d.now >= d.job().Wakes && d.tooFew(present) == "" {
			d.run(present, state.RunHeld)
			runs++
		}
		d.after(time.Hour)
	}
	return runs
}

func TestGuardKiosksDoNotReplaceTheFleetsRelease(t *testing.T) {
	d := backedByAll(t, "")
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes", "a, b, c, d, e, f", "after 14 days",
		"choir cluster revoke")
	d.wantPause(time.Minute)
	if d.tooFew("fgh") == "" || d.tooFew("efgh") != "" {
		t.Errorf("with three: %q; with four: %q", d.tooFew("fgh"), d.tooFew("efgh"))
	}
	d.run("efgh", state.RunReleased)
	d.wantPause(day)
	// the baseline is still 8 nodes, not the last release's 4
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes")
	d.tell(`roll_back { model: "m" version: 1 by: "otto" }`)
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes")
}

func TestGoneNodesStopCounting(t *testing.T) {
	d := backedByAll(t, "")
	for range 4 { // separate short absences do not accumulate
		d.run(kiosks, state.RunHeld)
		d.after(6 * day)
		d.run(everybody, state.RunReleased)
	}
	d.after(60 * day) // time without runs does not count as absence
	d.run(kiosks, state.RunHeld)
	d.must(d.control("pause", 0))
	d.after(60 * day)
	d.must(d.control("resume", 0))
	d.run(kiosks, state.RunHeld)
	if runs := d.wait(14*24-1, kiosks); runs != 2 {
		t.Errorf("it trains %d times in vain, want 2", runs)
	}
	d.after(time.Hour - time.Second)
	d.run(kiosks, state.RunHeld)
	d.after(time.Second)
	if why := d.tooFew(kiosks); why != "" {
		t.Error(why)
	}
	d.run(kiosks, state.RunReleased)
}

// Nodes do not count as absent while a job lacks approval or is on hold, because they may have been
// available all along.
func TestGuardNodesDoNotGoWhileNoRunIsEvaluated(t *testing.T) {
	for _, idle := range []string{"", "abcdef"} {
		d, present := backedByAll(t, ""), kiosks+idle
		d.idle = idle
		d.run(present, state.RunHeld)
		d.after(60 * day)
		d.run(present, state.RunHeld, "only 2 of the 8 nodes")
	}
}

func TestRevokedNodesStopCountingAtOnce(t *testing.T) {
	d := backedByAll(t, "")
	d.revoke("abc")
	d.run(kiosks, state.RunHeld, "only 2 of the 5 nodes")
	d.revoke("d")
	d.run(kiosks, state.RunReleased)
}

func TestNewNodesBackAReleaseThatTheyHaveEvaluated(t *testing.T) {
	d := newRecurring(t, 4, "")
	d.run(kiosks, state.RunReleased)
	d.run("abcdef", state.RunHeld, "only 0 of the 2 nodes")
	// the new nodes cannot outvote the two original ones
	d.run("abcdef", state.RunHeld, "only 0 of the 2 nodes")
	d.good = 10
	d.run(everybody, state.RunLost)
	d.good = 30
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes")
}

func TestASampleSpeaksForTheNodesThatWereThere(t *testing.T) {
	d := backedByAll(t, "goal: 2")
	for range 3 {
		d.run(everybody, state.RunReleased)
	}
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes")
	d.run("efgh", state.RunReleased)
}

func TestNodesWithoutValidationRowsNeitherBlockNorStandIn(t *testing.T) {
	d := newRecurring(t, 4, "")
	d.idle = "abc"
	d.run(everybody, state.RunReleased)
	d.run("fgh", state.RunReleased)
	d.run("abcgh", state.RunHeld, "only 2 of the 5 nodes")
	d.revoke("def")
	d.run("abcgh", state.RunReleased)
}

func TestNodesThatLoseTheirValidationRowsStopCounting(t *testing.T) {
	d := backedByAll(t, "")
	d.idle = "abcdef"
	d.run(everybody, state.RunHeld, "only 2 of the 8 nodes", "no validation rows")
	for range 13 {
		d.after(day)
		d.run(everybody, state.RunHeld)
	}
	d.after(day)
	d.run(everybody, state.RunReleased)
}

func TestAReleaseOfAnOlderProtocolHasBackers(t *testing.T) {
	d := newRecurring(t, 3, "")
	d.run(everybody, state.RunReleased)
	if d.before.Backers != nil || d.job().Ending != (state.Ending{}) {
		t.Error("older coordinators would not read the snapshot")
	}
	d.adopt(4)
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes")
	d.run("efgh", state.RunReleased)
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes")
}

func TestASuccessorTakesOverAsABacker(t *testing.T) {
	d := newRecurring(t, 4, "")
	d.run("abcd", state.RunReleased)
	d.revoke("ab")
	d.tell(`succeed_node { record: $succeed(e a log) time_ms: %d }`, d.now)
	d.tell(`succeed_node { record: $succeed(f b log) time_ms: %d }`, d.now)
	d.run("dg", state.RunHeld, "only 1 of the 4 nodes", "c, e, f")
	d.run("ef", state.RunReleased)
}

func TestAPushedReleaseKeepsTheBackers(t *testing.T) {
	d := backedByAll(t, "")
	d.tell(`submit_job { spec { name: "push" model: "m" minimum_cohort: 2 protocol: 3 validation: @set
		%s } prices {} by: "otto" time_ms: %d }`, given, d.now)
	d.tell(`publish_release { job: "push" term: 1 validation: @set
		variants { name: "float32" blob: @model-0 bytes: 9 evaluation { $eval(0; 700×30; 300×40) } } }`)
	d.run(kiosks, state.RunHeld, "only 2 of the 8 nodes")
}

func TestAHeldRunDoesNotPlanTheNext(t *testing.T) {
	d := backedByAll(t, "")
	d.job().Runs.Review = &review.Review{WindowRows: 100_000}
	d.run(kiosks, state.RunHeld)
	if r := d.before.PastOf(d.job()).Review; r == nil || r.WindowRows != 100_000 {
		t.Errorf("the next plan follows from %+v", r)
	}
}

// Absences are recorded when a run ends, so the job must not skip every run.
func TestNodesThatLeaveAfterAHeldRunStopCounting(t *testing.T) {
	d := backedByAll(t, "")
	d.run("fgh", state.RunHeld)
	d.after(time.Hour)
	if d.tooFew("ah") == "" {
		t.Error("it trains in vain before its next run is due")
	}
	d.after(day)
	if why := d.tooFew("ah"); why != "" {
		t.Fatalf("no run notes that f and g are absent: %s", why)
	}
	d.run("ah", state.RunHeld)
	d.after(2 * day)
	if d.tooFew("ah") == "" {
		t.Error("it trains in vain, although all absences are noted")
	}
	d.wait(10*24, "ah")
	d.after(2 * day)
	d.run("ah", state.RunReleased)
}
