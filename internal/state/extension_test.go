package state_test

import (
	"testing"
	"time"

	"choir.example/internal/state"
)

func (d *recurring) share(revision []byte, columns string) error {
	return d.try(`submit_job { update: true terms: %s spec { name: "j" model: "m" protocol: 3
		schema: "a" minimum_cohort: 2 every_ms: 86400000 every_rounds: 1 } prices {}
		reads { shareable: [%s] } by: "otto" time_ms: %d }`, quoted(revision), columns, d.now)
}

func (d *recurring) extend(column string) error {
	return d.try(`control_job { job: "j" action: "extend" term: 1 time_ms: %d extension {
		revision: %s schema: "b" added { node: "a" column: %q values: "new" } } }`, d.now,
		quoted(d.job().Revision()), column)
}

// sharing returns a job whose run is due, and whose terms allow proposals for the column brand.
func sharing(t *testing.T) *recurring {
	d := backedByAll(t, `schema: "a"`)
	d.adopt(5)
	d.now = d.job().Wakes
	d.refuses(d.extend("brand"), state.ErrStale.Error())
	d.must(d.share(d.job().Revision(), `"brand"`))
	d.must(d.beginUpdate())
	d.run(everybody, state.RunReleased)
	d.refuses(d.extend("brand"), state.ErrStale.Error())
	d.now = d.job().Wakes
	return d
}

func TestGuardAnExtensionKeepsTermsApprovalAndComparison(t *testing.T) {
	d := sharing(t)
	d.tell(`decide { record: $decide(olga 1 approve j) }`)
	before := d.job()
	d.refuses(d.extend("city"), "allow no proposals")
	d.must(d.extend("brand"))
	if j := d.job(); j.Terms != before.Terms || j.Approved == "" ||
		string(j.MustSpec().Schema) != "b" {
		t.Errorf("after the extension: %+v", j)
	}
	d.refuses(d.extend("brand"), state.ErrStale.Error())
	d.refuses(d.share(before.Revision(), ""), "try again")
	d.tell(`control_job { job: "j" action: "again" time_ms: %d term: 1 baseline { version: 2 } }`,
		d.now)
	if j := d.job(); j.Replaces != 0 || j.Wakes == 0 {
		t.Error("the job may replace a release that it cannot be compared with")
	}
}

func TestGuardAnExtensionWaitsForPeople(t *testing.T) {
	d := sharing(t)
	for name, change := range map[string]func(*state.State){
		"cap":      func(s *state.State) { s.Policy.Epsilon = "3" },
		"masks":    func(s *state.State) { s.Policy.Masks.HideAmong = 3 },
		"approval": func(s *state.State) { s.Policy.Required = true },
	} {
		s := *d.before
		change(&s)
		if s.TakesProposals(d.job(), time.UnixMilli(d.now)) {
			t.Errorf("%s: the job takes proposals", name)
		}
	}
	d.must(d.share(d.job().Revision(), `"brand", "city"`))
	if !d.job().Update.Beyond {
		t.Error("another column needs no new approval")
	}
	d.refuses(d.extend("brand"), state.ErrStale.Error())
}
