package schemas

import (
	"math"
	"slices"
	"time"
)

// Maturity decides whether a row's label is final under Schema.LabelDelay. A label is mature if it
// was reported at least that long after the row's time. All times are Unix times in seconds.
type Maturity struct {
	time, label int   // offsets in a row
	delay       int64 // in seconds
}

// NewMaturity returns the Maturity of a valid schema, or nil if no row can wait for its outcome.
// With pending values but no delay, every label is mature.
func NewMaturity(s *Schema) *Maturity {
	if !s.keepsOpenRows() {
		return nil
	}
	if s.LabelDelay == "" {
		return &Maturity{time: -1, label: s.labelPlace()}
	}
	return &Maturity{s.timePlace(), s.labelPlace(), int64(LabelDelay(s) / time.Second)}
}

func (s *Schema) keepsOpenRows() bool {
	return s.LabelDelay != "" || HasPending(&s.Columns[s.label()])
}

// Delayed reports whether the schema has a label delay.
func (m *Maturity) Delayed() bool { return m.time >= 0 }

// timePlace returns the offset of the time column, which the schema must have.
func (s *Schema) timePlace() int {
	return s.places()[slices.IndexFunc(s.Columns, func(c Column) bool { return c.Kind == Time })]
}

// Labelled reports whether the row has a label.
func (m *Maturity) Labelled(row Row) bool { return !math.IsNaN(row[m.label]) }

// Due returns when the row's delay ends, or math.MaxInt64 if the row has no time.
func (m *Maturity) Due(row Row) int64 {
	if !m.Delayed() {
		return math.MinInt64
	}
	at := StoredTime(row[m.time])
	if at.IsZero() {
		return math.MaxInt64
	}
	return at.Unix() + m.delay
}

// FillTime gives a row without a time the time `at`, if the schema's label delay or history needs
// one. It reports whether it changed the row.
func FillTime(s *Schema, row Row, at int64) bool {
	if s.LabelDelay == "" && s.History == nil {
		return false
	}
	place := s.timePlace()
	if !StoredTime(row[place]).IsZero() {
		return false
	}
	row[place] = float64(at)
	return true
}

// Mature reports whether the row has a label that is final if it was reported at the given time.
func (m *Maturity) Mature(row Row, reported int64) bool {
	return m.Labelled(row) && m.Due(row) <= reported
}

// Newest computes how recent a file is, one row at a time. It returns the later of `newest` and the
// row's time, but at most `now`. It ignores a time that is more than a day after `now`, which no
// time zone can explain, so that a mistyped date does not make every label mature.
func (m *Maturity) Newest(newest int64, row Row, now int64) int64 {
	const day = 24 * 60 * 60
	if at := m.Due(row) - m.delay; at <= now+day {
		return max(newest, min(at, now))
	}
	return newest
}

// Immature applies the label delay to the rows of a file, as an import does. It returns a test for
// the rows that have no time, or whose delay has not ended by the file's newest row (see
// Maturity.Newest). timeOf returns the value of a row's time column.
func Immature[T any](s *Schema, file []T, timeOf func(T) float64) func(T) bool {
	if s.LabelDelay == "" {
		return func(T) bool { return false }
	}
	m := Maturity{delay: int64(LabelDelay(s) / time.Second)} // for rows that hold only a time
	newest, now := int64(math.MinInt64), time.Now().Unix()
	for _, r := range file {
		newest = m.Newest(newest, Row{timeOf(r)}, now)
	}
	return func(r T) bool { return m.Due(Row{timeOf(r)}) > newest }
}

// CheckStored is like Schema.Check, for a row of a table. If the schema has a label delay or
// pending values, or is an event log, the row may lack its label.
func CheckStored(s *Schema, r Row) error {
	return s.check(r, func(s *Schema) bool { return s.keepsOpenRows() || s.Problem() == Events })
}
