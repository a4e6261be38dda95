package examples

import (
	"errors"
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/node/store"
)

// ErrNoKey is returned if a private job has a window but the table has no key column.
var ErrNoKey = errors.New("a job with a window requires a key column, so that a row imported " +
	"twice does not get a second privacy budget; set key: true on a column of the table and import " +
	"the rows again")

// dayFilter selects the rows whose keys first reached the node within a private job's window of
// days.
type dayFilter struct {
	place protect.DayIndex
	keys  *schemas.Keys
	// user is the offset of the user column in a row of the job's schema. It is -1 if the job
	// protects individual rows rather than users.
	user int
	// counted is true once the matching rows of every block have been counted, so that blocks
	// without any can be skipped.
	counted bool
}

// rowsIn returns the rows within a private job's window. Rows that were imported before the table
// had a key are skipped silently, because an error would reveal that they exist.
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

// split rewrites the user id in a row so that each user has a different id on each day. Each
// user-day is then counted, sampled and clipped separately, and no item history spans several days.
// The privacy guarantee per day needs this: if a user's gradient were clipped across days, removing
// one day could change it by twice the clipping norm.
//
// Ids are integers below 2^51. The new value stores the id in the mantissa and the day in the
// exponent, so different (id, day) pairs never collide. Models do not read this column.
func (d *dayFilter) split(row schemas.Row, m *store.Meta) {
	if d.user >= 0 {
		row[d.user] = math.Ldexp(0x1.8p52+row[d.user], d.place(time.Unix(m.FirstSeen, 0)))
	}
}
