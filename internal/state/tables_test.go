package state_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/state"
)

func TestPlainReportsAreKnownWheneverProtocol5IsAdopted(t *testing.T) {
	for _, protocol := range []int{4, 5} {
		d := newRecurring(t, protocol, "")
		d.run("abc", state.RunReleased)
		d.adopt(5)
		d.tell(`succeed_node { record: $succeed(d a unspent) time_ms: %d }`, d.now)
		got := fmt.Sprint(d.before.PlainReporters(d.job()))
		if got != "map[a:true b:true c:true d:true]" {
			t.Errorf("trained under protocol %d: the plain reporters are %s", protocol, got)
		}
	}
}

func TestGuardASwitchToMasksWaitsForARegrouping(t *testing.T) {
	d := newRecurring(t, 5, "")
	d.run(everybody, state.RunReleased)
	d.refuses(d.control("regroup", 0), "the job has no fixed sets")
	d.tell(`decide { record: $decide(olga 1 approve j) }`)
	d.wake()
	d.train(everybody)
	d.tell(`submit_job { update: true terms: %s spec { name: "j" model: "m" protocol: 3
		algorithm: "masked" minimum_cohort: 3 every_ms: 86400000 every_rounds: 1 } prices {} reads {}
		by: "otto" time_ms: %d }`, quoted(d.job().Terms[:]), d.now)
	d.refuses(d.beginUpdate(), state.ErrStale.Error())
	// not even the remaining rounds of the unmasked run may open
	d.refuses(d.open(everybody), "must be regrouped")
	d.must(d.control("regroup", 0))
	if d.job().Approved != "" {
		t.Error("the approval outlasts the regrouping")
	}
	d.must(d.beginUpdate())
	if !d.job().Declared().Masks.On {
		t.Error("the job has no masks")
	}
}

func TestGuardMaskedJobsOnOneTableShareTheirSets(t *testing.T) {
	const submit = `submit_job { spec { name: %q model: "m" minimum_cohort: 3 protocol: 3 rounds: 9
		algorithm: "masked" max_attempts: 9 ` + given + `}
		prices {} reads { table: %q } by: "otto" time_ms: 1 }`
	s, e := stateAt(t, "groups", "enrolled")
	f := &fleet{t, telling{e, s}, "ada"}
	want := func(job, sets string) {
		t.Helper()
		if got := fmt.Sprint(f.before.Jobs[job].Fixed); got != sets {
			t.Errorf("job %s has the sets %s, want %s", job, got, sets)
		}
	}
	f.adopt(4)
	f.tell(submit, "j", "orders")
	f.must(f.inSets("abc", "7"))
	f.must(f.share("abc"))
	f.must(f.abandon(""))
	f.adopt(5)
	f.tell(submit, "second", "orders")
	f.tell(submit, "other", "parcels")
	want("second", "[[a b c]]")

	f.must(f.inSets("def", "7"))
	for job, waits := range map[string]bool{"second": true, "other": false} {
		if got := f.before.AwaitsSets(f.before.Jobs[job], []string{"e", "f", "g"}); got != waits {
			t.Errorf("job %s waits for the open round: %v", job, got)
		}
	}
	f.must(f.share("def"))
	f.must(f.abandon(""))
	want("second", "[[a b c] [d e f]]")
	want("other", "[]")

	f.tell(`control_job { job: "second" action: "regroup" }`)
	want("second", "[]")
	f.must(f.control("stop", 0))
	f.tell(`delete_job { job: "j" time_ms: 5000 }`)
	f.tell(submit, "third", "orders")
	want("third", "[[a b c] [d e f]]")
	if err := (&founders{root: theRoot()}).audit(f.before.Log); err != nil {
		t.Errorf("the records are no lawful history: %v", err)
	}
	restore(t, snap(t, f.before))
}

func TestGuardUnfitSetsWaitForARegrouping(t *testing.T) {
	s, e := stateAt(t, "groups", "enrolled")
	f := &fleet{t, telling{e, s}, "ada"}
	f.adopt(5)
	f.tell(`submit_job { spec { name: "j" model: "m" minimum_cohort: 3 protocol: 3 rounds: 9
		algorithm: "masked" max_attempts: 9 ` + given + `} prices {} reads { table: "orders" }
		by: "otto" time_ms: 1 }`)
	f.must(f.inSets("abcd", "15"))
	f.must(f.share("abcd"))
	f.must(f.abandon(""))
	for plain, want := range map[string]string{"": "", "a": "", "a b c": "expose the data of d",
		"a b c d": ""} {
		then := *f.before
		then.Tables = map[string]state.TableReports{"orders": {Plain: strings.Fields(plain)}}
		if got := then.WhySetsUnfit(f.job()); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("after plain reports of %q: %q, want %q", plain, got, want)
		}
	}
}

// The served release comes from a non-private job, as after a rollback. Private jobs stored by
// earlier versions lack PrivateOnly.
func TestGuardANewPrivateJobFollowsNoPlainRelease(t *testing.T) {
	for _, privateOnly := range []bool{true, false} {
		d := newRecurring(t, 5, "")
		d.run(everybody, state.RunReleased)
		d.job().PrivateOnly = privateOnly
		d.wake()
		if held := strings.Contains(d.job().Reason, "is not private"); held != privateOnly {
			t.Errorf("PrivateOnly %v: the reason is %q", privateOnly, d.job().Reason)
		}
	}
}

func TestGuardTablesFromOneExportShareTheirSets(t *testing.T) {
	// Job j forms the sets. Its table is either the first one or the assumed copy.
	for _, first := range []string{"returned", "late"} {
		s, e := stateAt(t, "groups", "enrolled")
		f := &fleet{t, telling{e, s}, "ada"}
		submit := func(job, table, columns, sets string) {
			t.Helper()
			f.tell(`submit_job { spec { name: %q model: "m" minimum_cohort: 3 protocol: 3 rounds: 9
				algorithm: "masked" max_attempts: 9 `+given+`}
				prices {} reads { table: %q columns: [%s] } by: "otto" time_ms: 1 }`, job, table, columns)
			if got := fmt.Sprint(f.before.Jobs[job].Fixed); got != sets {
				t.Errorf("%s first: job %s has the sets %s, want %s", first, job, got, sets)
			}
		}
		form := func(nodes string) {
			f.must(f.inSets(nodes, "7"))
			f.must(f.share(nodes))
			f.must(f.abandon(""))
		}
		f.adopt(4)
		submit("first", first, `"at", "price", "size"`, "[]")
		f.adopt(5)
		submit("j", "returned", `"at", "price", "brand"`, "[]")
		form("abc")
		submit("second", "late", `"at", "price", "distance"`, "[[a b c]]")
		submit("narrower", "late", `"distance"`, "[[a b c]]")
		submit("unrelated", "questions", `"at", "text"`, "[]")

		// A regrouping on one table leaves the other's sets alone.
		f.must(f.control("regroup", 0))
		form("abd")
		submit("third", "late", `"distance"`, "[[a b c]]")
		submit("fourth", "returned", `"at"`, "[[a b d]]")
		restore(t, snap(t, f.before))
	}
}
