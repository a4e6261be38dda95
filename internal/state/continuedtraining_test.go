package state_test

import (
	"fmt"
	"testing"
)

// newDaily returns a daily job with a window of two days.
func newDaily(t *testing.T) *fleet {
	s, e := stateAt(t, "groups", "enrolled")
	f := &fleet{t, telling{e, s}, "ada"}
	f.tell(`submit_job { spec { name: "j" model: "m" minimum_cohort: 1 protocol: 3 %s rounds: 1
		algorithm: "windowed" every_ms: 86400000 every_rounds: 1 validation: @set }
		prices { entry: $price(1) round: $price(1) budget: $price(25) } by: "otto" time_ms: 1 }`, given)
	return f
}

// run trains a round from the job's model and proposes the result for release.
func (f *fleet) run(round int, wins bool) {
	f.Helper()
	model := ""
	for _, b := range f.job().Model {
		model += fmt.Sprintf(`\x%02x`, b)
	}
	f.tell(`open_round { key { job: "j" round: %d attempt: 1 } kind: ROUND_KIND_TRAIN model: "%s"
		roster: %d available: $bits(10000000) term: 1 time_ms: %d }`,
		round, model, f.before.Roster, int64(20_000+round)*86_400_000)
	f.must(f.try(`accept_batch { ONLY batch: @batch sum: @sum coordinator: "ada" weight: 1
		accepted { node: "a" update: @a-%d weight: 1 } holders: "ada" }`, round))
	f.must(f.try(`cut_round { KEY }`))
	f.must(f.try(`charge { KEY mechanism: "gaussian" }`))
	f.must(f.try(`close_round { KEY sum: @sum model: @model-%d evaluations { updates: 1 } }`, round))
	if wins {
		f.must(f.publish(round))
		return
	}
	f.tell(`publish_release { job: "j" round: %d term: 1 validation: @set time_ms: 9000
		served { $eval(0; 700×30; 300×40) } variants { name: "float32" blob: @model-%[1]d bytes: 9
		evaluation { $eval(0; 700×1 200×10; 300×40) } } }`, round)
}

func TestAJobWithAWindowTrainsOnAfterALostRun(t *testing.T) {
	f := newDaily(t)
	made := map[int]string{}
	for i, step := range []struct {
		wins     bool
		rollBack bool
		next     int // the round whose model the next run starts from
	}{
		{wins: true, next: 1},
		{next: 2},
		{next: 1}, // all runs of a window have lost
		{next: 4},
		{wins: true, next: 5},
		{rollBack: true, next: 1},
		{next: 1},
	} {
		f.run(i+1, step.wins)
		made[i+1] = fmt.Sprint(f.job().Model)
		if step.rollBack {
			f.tell(`roll_back { model: "m" version: 1 by: "otto" }`)
		}
		served, _ := f.before.Newest("m")
		f.tell(`control_job { job: "j" action: "again" time_ms: %d term: 1
			baseline { version: %d comparable: true start: @start } }`, f.job().Wakes, served.Version)
		if j := f.job(); fmt.Sprint(j.Model) != made[step.next] || j.Served != served.Variants[0].Blob {
			t.Fatalf("after run %d it starts from %v and must beat %v, want round %d of %v and %v",
				i+1, j.Model, j.Served, step.next, made, served.Variants[0].Blob)
		}
	}
}
