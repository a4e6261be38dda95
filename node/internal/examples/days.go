package examples

import (
	"errors"
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/node/store"
)

// ErrNoKey is returned if a private job reads only recent days (a window), but the table has no key
// column.
var ErrNoKey = errors.New("a job with a window requires a key column, so that a row imported " +
	"twice does not get a second privacy budget; set key: true on a column of the table and import " +
	"the rows again")

// dayFilter selects the rows that arrived within a private job's window of recent days. Rows are
// identified by the table's key column. A row's arrival day is the day on which the node first saw
// a row with that key.
type dayFilter struct {
	place protect.DayIndex
	keys  *schemas.Keys
	// user is the offset of the user column in a row of the job's schema. It is -1 if the job
	// protects individual rows rather than users.
	user int
	// `counted` is true once the number of matching rows in every block is known. Blocks with no
	// matching rows can then be skipped.
	counted bool
}

// rowsIn returns the rows that arrived within a private job's window of recent days. It skips rows
// that were imported before the table had a key column. It does not report those rows as an error,
// because the error would reveal that they exist.
func (r *Reader) rowsIn(place protect.DayIndex, user string) (*rows, error) {
	d := &dayFilter{place: place, keys: schemas.NewKeys(r.snapshot.Schema()), user: -1}
	if d.keys == nil {
		return nil, ErrNoKey
	}
	if user != "" {
		d.user, _ = r.schema.Place(user)
	}
	s := &rows{Reader: r, days: d, selection: selection{
		filter: filter{from: earliest, until: noDeadline}, counts: make([]int32, r.snapshot.Blocks())}}
	for i := range s.counts {
		if err := s.read(i, func(schemas.Row, bool) { s.counts[i]++ }); err != nil {
			return nil, err
		}
		s.n += int(s.counts[i])
	}
	d.counted = true
	return s, nil
}

// contains reports whether a row has a key and first reached the node within the window.
func (d *dayFilter) contains(row schemas.Row, m *store.Meta) bool {
	if d.place(time.Unix(m.FirstSeen, 0)) < 0 {
		return false
	}
	_, keyed := d.keys.Of(row)
	return keyed
}

// split rewrites the user id in a row, so that the same user counts as a different user on each
// day. Sampling, gradient clipping and item histories then never span several days. Each day has
// its own privacy guarantee, which depends on this separation. If a user's gradient covered several
// days, removing one day's rows could change the clipped gradient by twice the clipping norm.
//
// The new id is a float64 with the old id (an integer below 2^51) in its mantissa and the day in
// its exponent. Different (id, day) pairs therefore never collide. Models do not read this column.
func (d *dayFilter) split(row schemas.Row, m *store.Meta) {
	if d.user >= 0 {
		row[d.user] = math.Ldexp(0x1.8p52+row[d.user], d.place(time.Unix(m.FirstSeen, 0)))
	}
}
