package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/job/timetable"
	"choir.example/internal/state"
)

func (d *recurring) routine(at string, keep int) string {
	starts, err := timetable.New(at, time.UnixMilli(d.now))
	d.must(err)
	return fmt.Sprintf("routine { at: %q keep_releases: %d starts_ms: %s }", at, keep,
		strings.ReplaceAll(fmt.Sprint(starts), " ", ","))
}

func (d *recurring) setRoutine(at string, keep int) {
	d.Helper()
	d.tell(`control_job { job: "j" action: "routine" time_ms: %d %s }`, d.now, d.routine(at, keep))
}

func (d *recurring) wantWake(utc string) {
	d.Helper()
	if got := time.UnixMilli(d.job().Wakes).UTC().Format("Jan 2 15:04"); got != utc {
		d.Fatalf("the next run is on %s, want %s", got, utc)
	}
}

func (d *recurring) runFor(length time.Duration) {
	d.Helper()
	d.wake()
	d.after(length)
	d.run(everybody, state.RunReleased)
}

func TestRunsKeepTheirTimeOfDay(t *testing.T) {
	const at = "03:30 Europe/Berlin"
	d := newRecurring(t, 6, `schema: "a"`)
	d.setRoutine(at, 0)
	d.runFor(0)
	d.wantWake("Mar 2 02:30")
	d.runFor(5 * time.Hour)
	d.beginTrial()
	d.runFor(time.Hour)
	d.wantWake("Mar 3 02:30")
	d.must(d.control("continue", 0))
	d.runFor(time.Hour)
	d.wantWake("Mar 3 02:30")
	d.plan = `plan { why: "due" }`
	for range 11 { // the last retry would come ten hours after the next start
		d.failRound()
	}
	d.wantWake("Mar 4 02:30")
	d.runFor(25 * time.Hour)
	d.wantWake("Mar 6 02:30")
	d.after(30 * day) // an outage that lasts into summer time
	d.runFor(time.Hour)
	d.wantWake("Apr 5 01:30")
	d.setRoutine("22:00 UTC", 0)
	d.wantWake("Apr 4 22:00")
	d.after(2 * time.Hour)
	d.setRoutine("05:00 UTC", 0)
	d.wantWake("Apr 5 05:00")
	d.setRoutine("", 0)
	d.wantWake("Apr 5 04:30")

	d.setRoutine(at, 0)
	d.after(3 * 365 * day) // beyond the stored start times
	d.again(d.plan + d.routine(at, 0))
	d.runFor(0)
	d.wantWake("Apr 4 01:30")
}

func TestWeeklyRunsKeepTheirWeekday(t *testing.T) {
	d := newRecurring(t, 6, "")
	d.setRoutine("03:30 UTC", 0)
	d.runFor(0)
	d.tell(`submit_job { update: true terms: %s spec { name: "j" model: "m" protocol: 3
		minimum_cohort: 2 every_ms: 604800000 every_rounds: 1 } prices {} reads {} by: "otto"
		time_ms: %d }`, quoted(d.job().Terms[:]), d.now)
	d.now = d.before.Owed(d.job())
	d.must(d.beginUpdate())
	d.wantWake("Mar 8 03:30")
	d.runFor(time.Hour)
	d.wantWake("Mar 15 03:30")
	d.after(16 * day)
	d.runFor(time.Hour)
	d.wantWake("Mar 29 03:30")
}

func TestGuardATimeOfDayGivesAnApprovedJobNoExtraRun(t *testing.T) {
	d := newRecurring(t, 6, "")
	d.tell(`decide { record: $decide(olga 1 approve j) }`)
	d.setRoutine("03:30 UTC", 5)
	d.runFor(0)
	d.wantWake("Mar 3 03:30")
	d.runFor(time.Hour)
	d.wantWake("Mar 4 03:30")
	d.setRoutine("03:00 UTC", 5)
	d.wantWake("Mar 5 03:00")
	d.setRoutine("03:30 UTC", 5)
	d.wantWake("Mar 4 03:30")
	d.after(46 * time.Hour) // this run starts 23 hours late
	d.runFor(0)
	d.wantWake("Mar 6 03:30")
	for i := range 48 {
		d.wake()
		began := d.now
		d.setRoutine(fmt.Sprintf("%d:00 UTC", i*7%24), 5)
		d.runFor(time.Minute)
		if i%3 == 0 {
			d.setRoutine("", 5)
		}
		d.setRoutine(fmt.Sprintf("%d:10 UTC", i*17%24), 5)
		if gap := time.Duration(d.job().Wakes-began) * time.Millisecond; gap < day {
			t.Fatalf("change %d: two runs within %v", i, gap)
		}
	}
}

func TestGuardAPrivateJobNeverHasTwoRunsOnOneDate(t *testing.T) {
	s, e := stateAt(t, "groups", "enrolled")
	d := &recurring{fleet: &fleet{t, telling{e, s}, "ada"}, now: noon.UnixMilli()}
	d.adopt(6)
	d.tell(`submit_job { spec { name: "j" model: "m" minimum_cohort: 2 algorithm: "windowed"
		every_ms: 86400000 every_rounds: 1 validation: @set %s } by: "otto" time_ms: 1 reads {}
		prices { entry: $price(1) round: $price(10) budget: $price(95) } %s }`,
		given, d.routine("23:30 UTC", 0))
	for range 12 { // the run is resumed until the delay has grown to a day
		d.wake()
		d.failBetweenRounds()
	}
	d.wantWake("Mar 3 23:30")
	d.wake()
	d.after(time.Hour)
	d.failBetweenRounds()
	d.wantWake("Mar 5 23:30")
}

func (d *recurring) wantSurplus(want ...uint64) {
	d.Helper()
	if got := d.before.Surplus("m"); !slices.Equal(got, want) {
		d.Fatalf("surplus releases: %v, want %v", got, want)
	}
}

func withSixReleases(t *testing.T, settings string) *recurring {
	d := newRecurring(t, 6, settings)
	for range 6 {
		d.runFor(0)
	}
	d.wantSurplus()
	d.setRoutine("", 1)
	return d
}

func TestSurplusSparesWhatIsNeeded(t *testing.T) {
	withSixReleases(t, "canary_percent: 50").wantSurplus(4, 3, 2)

	d := withSixReleases(t, "")
	d.wantSurplus(4, 3, 2, 1)
	d.tell(`submit_job { spec { name: "k" model: "n" protocol: 3 schema: "a" start_model: @k
		start_statistics: @statistics start { model: "m" version: 2 } minimum_cohort: 2 } prices {}
		reads {} by: "otto" time_ms: %d }`, d.now)
	d.wantSurplus(4, 3, 1)
	d.recall(6)
	d.wantSurplus(3, 1)

	d = withSixReleases(t, "")
	d.setRoutine("", 3)
	for _, r := range d.before.Releases["m"][4:] {
		r.Variants[0].Published, r.Variants[0].Reason = false, "withheld"
	}
	d.wantSurplus(1)
}

func TestSurplusSparesNothingForNodesBelowTheFloor(t *testing.T) {
	d := withSixReleases(t, "")
	offerRelease2Below := func(version uint32) {
		all := d.before.Releases["m"]
		for i := 2; i < len(all); i++ {
			all[i].Protocol = version
		}
	}
	offerRelease2Below(6)
	d.wantSurplus(4, 3) // the rule with which logs of version 6 replay
	d.adopt(7)
	d.wantSurplus(4, 3, 2, 1)
	offerRelease2Below(7)
	d.wantSurplus(4, 3) // the rule with which logs of version 7 replay
	d.adopt(8)
	d.wantSurplus(4, 3, 2, 1)
	offerRelease2Below(8)
	d.wantSurplus(4, 3)
}

func TestRecallingADeletedReleaseReachesItsCopy(t *testing.T) {
	const remove = `delete_release { model: "m" version: %d time_ms: %d surplus: true }`
	d := withSixReleases(t, "")
	d.tell(`roll_back { model: "m" version: 3 by: "otto" }`)
	d.wantSurplus(6, 4, 3, 1)
	d.refuses(d.try(remove, 2, d.now), state.ErrStale.Error())
	for _, version := range d.before.Surplus("m") {
		d.tell(remove, version, d.now)
	}
	d.recall(3)
	if all := d.before.Releases["m"]; all[6].Recalled == 0 || all[len(all)-1].From != 2 {
		t.Errorf("after the recall: %+v", all[6:])
	}
}
