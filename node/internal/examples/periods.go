package examples

import (
	"cmp"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// minValidationPeriods is the number of validation periods that an evaluation window spans. Seven
// have each weekday once, so that a shop that closes at weekends has enough for a verdict.
const minValidationPeriods = 7

// DatedSchema returns the reader's schema with the periods and the time zone of the table, which
// has split the rows.
func (r *Reader) DatedSchema() *schemas.Schema {
	table := r.snapshot.Schema()
	s := *r.schema.WithZone(table.Zone())
	s.SplitBy = cmp.Or(table.SplitBy, s.SplitBy)
	return &s
}

// periodsBack returns how many periods before its newest row a window of a split must start. After
// concept drift that is none, because older periods would favour outdated models.
func (r *Reader) periodsBack(part store.Part) int {
	if part != store.Validation || !r.train.All() {
		return 0
	}
	back := (minValidationPeriods - 1) * schemas.ValidationEvery
	if table := r.snapshot.Schema(); table.TestSplit && table.History == nil {
		back *= 2
	}
	return back
}

// coverPeriods returns the start of a window, moved back to cover the split's newest periods. In a
// table with splitBy, the newest rows may otherwise all belong to the other split.
func (r *Reader) coverPeriods(part store.Part, from stamp) (stamp, error) {
	periods := schemas.PeriodsOf(r.snapshot.Schema())
	if !periods.Exist() || from == earliest || part == trainAndValidation {
		return from, nil
	}
	all, err := r.count(filter{part: part, from: earliest, until: noDeadline})
	if err != nil || all.n == 0 {
		return from, err
	}
	newest, err := all.nth(1)
	period, dated := periods.At(float64(newest.time))
	start := stamp{time: periods.Start(period - r.periodsBack(part)).Unix()}
	if dated && start.before(from) {
		from = start
	}
	return from, err
}
