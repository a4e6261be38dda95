package state_test

import (
	"testing"
	"time"

	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

// failRound uses up both attempts at the next round.
func (d *recurring) failRound() {
	d.Helper()
	d.wake()
	for range 2 {
		d.begin(everybody)
		d.tell(`abandon_round { KEY reason: "no line" time_ms: %d }`, d.now)
	}
}

func (d *recurring) failBetweenRounds() {
	d.Helper()
	d.tell(`end_job { job: "j" state: "failed" reason: "too large" term: 1 time_ms: %d }`, d.now)
}

func TestAFailedRunRestsLongerEachTime(t *testing.T) {
	d := backedByAll(t, "")
	d.failRound()
	d.wantEnd(state.JobRunning, "its run failed: round 3 abandoned after 2 attempts: no line")
	owed := d.now
	for pause := time.Minute; pause < 3*day; pause *= 2 {
		d.wantPause(min(pause, day))
		d.failRound()
	}
	d.wantEnd(state.JobRunning, "14 runs in a row failed")
	if got := d.job().Ending.Owed; got != owed {
		t.Errorf("a run is owed since %d, want %d", got, owed)
	}
	d.must(d.control("continue", 0))
	d.wantPause(0)
	d.run(everybody, state.RunReleased)
	d.failRound()
	d.wantPause(time.Minute)
}

// Logs of protocol version 4 must replay with their original schedule.
func TestAnUnevaluatedFirstRunIsRetriedSinceVersion5(t *testing.T) {
	for version, want := range map[int]struct {
		outcome string
		pause   time.Duration
	}{4: {state.RunLost, day}, 5: {state.RunHeld, time.Minute}} {
		d := newRecurring(t, version, "")
		d.idle = everybody
		d.run(everybody, want.outcome)
		d.wantPause(want.pause)
	}
}

func TestAnOperatorStartsTheNextRunEarly(t *testing.T) {
	d := backedByAll(t, "")
	d.wantPause(day)
	d.refuses(d.control("continue", 1), "omit --rounds")
	d.must(d.control("continue", 0))
	d.wantPause(0)
	d.run(everybody, state.RunReleased)
	d.wantPause(day)
	d.job().Approved = "olga"
	d.refuses(d.control("continue", 0), "cannot run ahead of its schedule")
}

// The test makes a run fail at each possible point, with and without plans, and verifies the audit
// log. It tries every sequence of two failures.
func TestARunMayFailAnywhere(t *testing.T) {
	tier.Long.Require(t)
	const planned, fromScratch = `plan { why: "due" }`, `plan { anew: true }`
	failures := []func(*recurring){
		(*recurring).failRound,
		func(d *recurring) { d.wake(); d.failBetweenRounds() },
		func(d *recurring) { d.wake(); d.train(everybody); d.failBetweenRounds() },
		func(d *recurring) { d.wake(); d.train(everybody); d.failRound() },
		(*recurring).failBetweenRounds, // while the job waits for its next run
	}
	for _, plans := range [][2]string{{"", ""}, {planned, ""}, {fromScratch, ""},
		{fromScratch, planned}} {
		for _, first := range failures {
			for _, second := range failures {
				d := newRecurring(t, 4, "")
				for range 2 { // before the first release, and after it
					d.plan = plans[0]
					first(d)
					second(d)
					d.plan = plans[1]
					d.wake()
					if j := d.job(); !j.Served.IsZero() && j.Model != j.Served {
						t.Fatal("it does not start from the served model")
					}
					d.run(everybody, state.RunReleased)
				}
			}
		}
	}
}

func TestAFailureWithoutATimeIsFinal(t *testing.T) {
	d := backedByAll(t, "")
	d.wake()
	d.tell(`end_job { job: "j" state: "failed" reason: "budget spent" term: 1 }`)
	d.wantEnd(state.JobFailed, "budget spent")
}

func TestAJobThatIsStoppingStopsAfterAFailedRun(t *testing.T) {
	d := backedByAll(t, "max_attempts: 1")
	d.wake()
	d.begin(everybody)
	d.must(d.control("stop", 0))
	d.tell(`abandon_round { KEY reason: "no line" time_ms: %d }`, d.now)
	d.wantEnd(state.JobStopped, "")
	d.must(d.control("continue", 0))
	d.wantPause(0)
	d.run(everybody, state.RunReleased)
}

func TestVoidRoundsFailOnlyARun(t *testing.T) {
	for rounds, reason := range map[string]string{"1": "the last, is void", "5": "in a row are void"} {
		f := newFleet(t, "masked", given+"every_ms: 80000 every_rounds: 5 rounds: "+rounds)
		f.adopt(4)
		for f.job().Wakes == 0 {
			f.charge("abc", "abc")
			f.must(f.abandon("time_ms: 6000"))
		}
		f.wantEnd(state.JobRunning, reason)
		f.tell(`control_job { job: "j" action: "again" time_ms: 16000 term: 1 }`)
		f.round(5)
	}
}

func TestGuardARepeatingSumEndsARecurringJob(t *testing.T) {
	f := newFleet(t, "masked", "every_ms: 80000 every_rounds: 1")
	f.adopt(4)
	f.charge("abc", "abc")
	f.must(f.abandon("time_ms: 6000"))
	f.wantEnd(state.JobFailed, "submit a new job")
}

// Within one period a private job only finishes the failed run, so it never has more rounds than
// its schedule allows.
func TestGuardAPrivateJobBeginsOneRunInAPeriod(t *testing.T) {
	s, e := stateAt(t, "groups", "enrolled")
	d := &recurring{fleet: &fleet{t, telling{e, s}, "ada"}, now: noon.UnixMilli()}
	d.adopt(4)
	d.tell(`submit_job { spec { name: "j" model: "m" minimum_cohort: 2 algorithm: "windowed"
		every_ms: 86400000 every_rounds: 1 rounds: 1 validation: @set %s } by: "otto" time_ms: 1
		prices { entry: $price(1) round: $price(10) budget: $price(25) } }`, given)
	for d.failRound(); d.job().Wakes-d.now < day.Milliseconds(); d.failRound() {
		if j := d.job(); j.Current().Number != 1 || j.MustSpec().Rounds != 1 {
			t.Fatalf("round %d of %d", j.Current().Number, j.MustSpec().Rounds)
		}
	}
	if d.job().Ending.Failed != 12 {
		t.Errorf("%+v", d.job().Ending)
	}
	d.refuses(d.control("continue", 0), "cannot run ahead of its schedule")
	d.wake()
	d.wantNext("2.1")
}

func TestATrialThatFailsOrIsHeldKeepsTheJobsRhythm(t *testing.T) {
	for name, end := range map[string]func(*recurring){
		"failed":    func(d *recurring) { d.beginTrial(); d.failRound() },
		"held":      func(d *recurring) { d.beginTrial(); d.run(kiosks, state.RunHeld) },
		"not begun": (*recurring).failBetweenRounds,
	} {
		t.Run(name, func(t *testing.T) {
			d := backedByAll(t, "")
			d.after(time.Hour)
			end(d)
			d.wantPause(23 * time.Hour)
			if j := d.job(); j.Ending.Owed != j.Wakes {
				t.Errorf("a run is owed since %d, and due at %d", j.Ending.Owed, j.Wakes)
			}
			d.run(everybody, state.RunReleased)
			d.failRound()
			d.wantPause(time.Minute)
		})
	}
}

func TestAnUpdateThatPutsARunOffOwesNoneMeanwhile(t *testing.T) {
	d := backedByAll(t, "")
	j := d.job()
	d.tell(`submit_job { update: true terms: %s spec { name: "j" model: "m" minimum_cohort: 2
		protocol: 3 every_ms: %d every_rounds: 1 } prices {} reads {} by: "otto" time_ms: %d }`,
		quoted(j.Terms[:]), (30 * day).Milliseconds(), d.now)
	d.after(30 * day)
	pending := d.before.Owed(d.job())
	d.tell(`control_job { job: "j" action: "update" term: 1 time_ms: %d }`, d.now)
	if begun := d.before.Owed(d.job()); pending != d.now || begun != d.now {
		t.Errorf("a run is owed since %d, then since %d; want %d", pending, begun, d.now)
	}
}

// The metrics alone cannot show whether a model wins by a clear margin.
func TestATrialThatMustWinClearlyNeedsAReview(t *testing.T) {
	d := backedByAll(t, "")
	d.plan = `plan { why: "due" margin: 15 }`
	for _, d.review = range []string{"", reviewOf(2, 0, 25, 3)} {
		d.run(everybody, state.RunLost, "too few nodes")
	}
}
