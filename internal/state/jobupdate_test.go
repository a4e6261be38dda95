package state_test

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/state"
)

func (d *recurring) beginUpdate() error {
	return d.try(`control_job { job: "j" action: "update" term: 1 time_ms: %d }`, d.now)
}

const windowedJob = `spec { name: "j" model: "m" minimum_cohort: %d algorithm: "windowed"
	every_ms: 86400000 every_rounds: 2 rounds: 2 validation: @set %s } by: "otto" time_ms: 1
	reads {} prices { entry: $price(1) round: $price(10) budget: $price(95) }`

func TestGuardAnUpdateGivesAPrivateJobNoSecondRunInAPeriod(t *testing.T) {
	interrupt := func(d *recurring) { d.must(d.control("stop", 0)); d.must(d.control("continue", 0)) }
	for name, c := range map[string]struct {
		run   func(*recurring)
		pause time.Duration
	}{
		"no round":    {interrupt, 0},
		"interrupted": {func(d *recurring) { d.trainPrivately(); interrupt(d) }, day},
		"failed": {func(d *recurring) { d.trainPrivately(); d.failRound(); d.after(time.Minute) },
			day},
	} {
		t.Run(name, func(t *testing.T) {
			s, e := stateAt(t, "groups", "enrolled")
			d := &recurring{fleet: &fleet{t, telling{e, s}, "ada"}, now: noon.UnixMilli()}
			d.adopt(4)
			d.tell(`submit_job { `+windowedJob+` }`, 2, given)
			d.tell(`submit_job { update: true terms: %s `+windowedJob+` }`, quoted(d.job().Terms[:]), 3,
				given)
			c.run(d)
			d.must(d.beginUpdate())
			d.wantPause(c.pause)
			d.wake()
		})
	}
}

// trainPrivately runs the next round of a job whose nodes evaluate nothing.
func (d *recurring) trainPrivately() {
	d.Helper()
	r := d.begin(everybody)
	d.must(d.send(strings.Join(r.Cohort[:r.Goal], "")))
	d.tell(`cut_round { KEY }`)
	d.tell(`charge { KEY mechanism: %q }`, state.Mechanism(d.job().MustSpec()))
	d.tell(`close_round { KEY sum: @sum model: @model-%d evaluations { updates: %d } }`, r.Number, r.Goal)
}

// An officer halts a job during a run, and approves it again only with a higher minimum cohort.
func TestGuardOperatorsCannotUndoTheUpdateThatLiftedAHalt(t *testing.T) {
	update := func(d *recurring, cohort int) error {
		return d.try(`submit_job { update: true terms: %s spec { name: "j" model: "m" protocol: 3
			minimum_cohort: %d every_ms: 86400000 every_rounds: 1 } prices {} reads {} by: "otto"
			time_ms: %d }`, quoted(d.job().Terms[:]), cohort, d.now)
	}
	lifted := func() *recurring {
		d := backedByAll(t, "")
		d.plan = `plan { why: "due" }` // with a plan, added rounds belong to the halted run
		d.wake()
		d.train(everybody)
		d.tell(`decide { record: $decide(olga 1 halt j) }`)
		d.must(update(d, 3))
		d.tell(`decide { record: $decide(olga 2 update j) }`)
		return d
	}
	d := lifted()
	d.refuses(update(d, 2), "choir job approve j --without-update")
	d.refuses(update(d, 4), "choir job approve j --without-update")
	d.must(d.control("continue", 5))
	// even if the leader delays the update indefinitely
	d.refuses(d.open(everybody), "narrows the job's terms")
	d.must(d.beginUpdate())
	d.run(everybody, state.RunReleased)

	d = lifted()
	d.tell(`decide { record: $decide(olga 3 approve j) }`)
	d.must(update(d, 2))
	if d.job().Update != nil {
		t.Error("the update is not withdrawn")
	}
	d.must(d.control("continue", 0))
	d.run(everybody, state.RunReleased)

	// Even without a halt, the update must end the current run, which could otherwise never finish.
	d = backedByAll(t, "")
	d.wake()
	d.train(everybody)
	d.must(update(d, 3))
	d.refuses(d.beginUpdate(), state.ErrStale.Error())
	d.tell(`decide { record: $decide(olga 1 update j) }`)
	d.refuses(d.open(everybody), "narrows the job's terms")
	d.must(d.beginUpdate())
	d.run(everybody, state.RunReleased)
}

func TestStatusTellsWhetherTheServedReleaseHasTheJobsSchema(t *testing.T) {
	const a, b = `schema: "a"`, `schema: "b"`
	d := backedByAll(t, a)
	want := func(old bool) {
		t.Helper()
		if notes := d.before.SchemaNotes(d.job()); (len(notes) > 0) != old {
			t.Errorf("notes %q, want one of the old schema: %v", notes, old)
		}
	}
	update := func(schema string, old bool) {
		t.Helper()
		d.tell(`submit_job { update: true terms: %s spec { name: "j" model: "m" protocol: 3 %s
			minimum_cohort: 2 every_ms: 86400000 every_rounds: 1 } prices {} reads {} by: "otto"
			time_ms: %d }`, quoted(d.job().Terms[:]), schema, d.now)
		d.must(d.beginUpdate())
		want(old)
	}
	update(b, true)
	update(a, false)
	update(b, true)
	d.run(everybody, state.RunReleased)
	want(false)
	update(a, true)
	update(b, false)
}

func TestAJobStoresTheKeysOfItsFile(t *testing.T) {
	s, e := stateAt(t, "groups", "enrolled")
	d := &recurring{fleet: &fleet{t, telling{e, s}, "ada"}, now: noon.UnixMilli()}
	update := func(cohort int, keys string) {
		d.tell(`submit_job { update: true terms: %s keys: [%s] `+windowedJob+` }`,
			quoted(d.job().Terms[:]), keys, cohort, given)
	}
	want := func(current, latest string) {
		t.Helper()
		j := d.job()
		if strings.Join(j.Keys, " ") != current || strings.Join(j.LatestKeys(), " ") != latest {
			t.Fatalf("keys %v, then %v; want %q, then %q", j.Keys, j.LatestKeys(), current, latest)
		}
	}
	d.adopt(6)
	d.refuses(d.try(`submit_job { keys: "a" `+windowedJob+` }`, 2, given), "protocol version 7")
	d.adopt(7)
	d.tell(`submit_job { keys: "a" `+windowedJob+` }`, 2, given)
	want("a", "a")
	update(2, `"b"`) // no setting changes
	want("b", "b")
	update(3, `"c"`)
	want("b", "c")
	update(2, `"b"`) // withdraws the update
	want("b", "b")
	update(3, `"c"`)
	records := d.before.Log.Size()
	update(3, `"d"`) // the same update
	want("b", "d")
	if d.before.Log.Size() != records {
		t.Error("new keys alone replaced the pending update")
	}
	update(4, ``) // as with --merge
	d.must(d.beginUpdate())
	want("d", "d")
}

func TestAnUpdateOfOnlyTheBacktest(t *testing.T) {
	s, e := stateAt(t, "groups", "enrolled")
	d := &recurring{fleet: &fleet{t, telling{e, s}, "ada"}, now: noon.UnixMilli()}
	update := func(cohort, rows int) {
		d.tell(`submit_job { update: true terms: %s backtest { metric: "rmse" rows: %d } `+
			windowedJob+` }`, quoted(d.job().Terms[:]), rows, cohort, given)
	}
	want := func(rows int64) {
		t.Helper()
		if got := d.job().Backtest.Rows; got != rows {
			t.Fatalf("the backtest has %d rows, want %d", got, rows)
		}
	}
	d.adopt(6)
	d.tell(`submit_job { `+windowedJob+` }`, 2, given)
	update(2, 100)
	want(0) // logs of version 6 replay as before
	d.adopt(7)
	update(2, 100)
	want(100)
	update(3, 200)
	records := d.before.Log.Size()
	update(3, 300)
	if d.before.Log.Size() != records {
		t.Error("a new backtest alone replaced the pending update")
	}
	want(100)
	d.must(d.beginUpdate())
	want(300)
}
