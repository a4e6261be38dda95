package engine

import (
	"cmp"
	"math"

	"choir.example/internal/data/schemas"
)

// LabelReport applies a table's label delay to the labels that one file, batch or feedback request
// reports. Its methods do nothing if it is nil, as it is for a table in which no row can wait.
//
// A row has two states. Meta.Waiting says whether ordinary jobs skip it, and depends on how recent
// the whole file is. Private jobs use the row once its Meta.Arrived is past the delay, which
// depends on no other row. A row that is not waiting always meets that condition too.
type LabelReport struct {
	*schemas.Maturity
	AsOf int64 // Unix time up to which the report knows outcomes

	matured int  // number of stored rows that the report has made mature
	changed bool // whether Repeat has changed any row's metadata
}

// NewLabelReport returns a report that is as recent as its arrival. For a file, lower AsOf.
func NewLabelReport(schema *schemas.Schema) *LabelReport {
	if schema == nil || schemas.NewMaturity(schema) == nil {
		return nil
	}
	return &LabelReport{Maturity: schemas.NewMaturity(schema), AsOf: math.MaxInt64}
}

// Add sets the state of a new row. m.Arrived must be set.
func (r *LabelReport) Add(row schemas.Row, m *Meta) {
	if r == nil {
		return
	}
	m.Waiting, m.Matured = !r.Mature(row, min(r.AsOf, m.Arrived)), 0
	if !m.Waiting && r.Delayed() {
		m.Matured = m.Arrived
	}
}

// Repeat records that a stored row's label was reported again at the time `now`. It reports whether
// it changed m.
func (r *LabelReport) Repeat(row schemas.Row, m *Meta, now int64) (changed bool) {
	if r == nil || !m.Waiting || m.Hidden != 0 || !r.Mature(row, now) {
		return false
	}
	if !r.Mature(row, m.Arrived) || !r.Delayed() {
		m.Arrived, changed = now, true
	}
	if r.Mature(row, r.AsOf) {
		m.Waiting, m.Matured, changed = false, cmp.Or(m.Matured, now), true
		r.matured++
	}
	r.changed = r.changed || changed
	return changed
}

// Replace sets the state of a row whose values change. m.Arrived must be the time of the change. A
// mature label stays mature if only other columns change.
func (r *LabelReport) Replace(before, after schemas.Row, m *Meta, label int) {
	switch {
	case r == nil:
	case m.Waiting:
		r.Repeat(after, m, m.Arrived)
	case before[label] != after[label] || r.Due(after) > r.Due(before):
		m.Waiting = !r.Mature(after, min(r.AsOf, m.Arrived))
	}
}

// Provisional reports whether a stored row has no label, or one that arrived before its delay.
func (r *LabelReport) Provisional(row schemas.Row, m *Meta) bool {
	return r != nil && !r.Mature(row, m.Arrived)
}

// Matured returns the number of stored rows that the report has made mature.
func (r *LabelReport) Matured() int {
	if r == nil {
		return 0
	}
	return r.matured
}

// HasChanges reports whether Repeat has changed any row's metadata.
func (r *LabelReport) HasChanges() bool { return r != nil && r.changed }
