package store

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/node/store/internal/engine"
)

// totalsView replaces a snapshot's rows with the examples of its totals.
type totalsView struct {
	*totals.Table
	revision  uint64
	low, high float64 // of the label
}

// WithTotals returns a snapshot whose rows are the examples of t, which must be at least as new as
// sn. Their labels are clamped to the given column's range. `version` must change with the examples.
// The result shares erasures, the prediction log and Close with sn.
func (sn *Snapshot) WithTotals(t *totals.Table, version uint64, label *schemas.Column) *Snapshot {
	const derived = 1 << 63 // keeps the revision and the versions apart from those of stored rows
	return &Snapshot{sn.base, sn.table, &totalsView{t, derived | version, label.Min, label.Max}}
}

// ImportOf returns the id of the import that holds the stored block i.
func (sn *Snapshot) ImportOf(i int) string { return sn.block(i).ImportID }

// FileDays is the period that an imported file covers.
type FileDays struct {
	Time  int64 // of its import, in Unix seconds
	Spans []totals.Span
}

// FileDays returns the periods of all imported files, including those that added no row. It leaves
// out a file that has lost rows, because their days must not count as days without sales.
func (sn *Snapshot) FileDays() (all []FileDays) {
	for _, r := range sn.base.State().Imports {
		if r.Days != nil && !r.Open && r.Lost == 0 {
			all = append(all, FileDays{Time: r.Time.Unix(), Spans: r.Days})
		}
	}
	return all
}

func (v *totalsView) countIn(i int, part Part) int {
	switch b := v.Blocks()[i]; part {
	case Train:
		return b.Rows - b.Validation
	case Validation:
		return b.Validation
	}
	return 0
}

func (v *totalsView) count(part Part) (n int) {
	for i := range v.Blocks() {
		n += v.countIn(i, part)
	}
	return n
}

func (v *totalsView) read(i int, into *Batch) {
	b, label := v.Blocks()[i], v.Schema().LabelPlace()
	add := engine.Refill(into, v.Schema().Values())
	v.Examples(b, func(row schemas.Row, validation bool) {
		m := Meta{Part: Train, Arrived: v.Arrived(b.Step), FirstSeen: v.Arrived(b.Step)}
		if validation {
			m.Part = Validation
		}
		row[label] = min(max(row[label], v.low), v.high)
		add(row, m)
	})
}
