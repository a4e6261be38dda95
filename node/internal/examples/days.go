package examples

import (
	"errors"
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/node/store"
)

// ErrNoKey says that a table cannot serve a job with a window.
var ErrNoKey = errors.New("a job with a window needs a key, or a row that is exported again " +
	"would get a new budget; give a column of the table key: true, and import the rows again")

// dayFilter chooses the rows whose keys first reached the node within a window.
type dayFilter struct {
	place   protect.DayIndex
	keys    *schemas.Keys
	user    int  // place of the user in a job's row; -1 if each row is a unit
	counted bool // whether the counts of blocks are known
}

// rowsIn returns the rows of a private job within a window. Rows from before the table had its key
// are left out: a refusal would tell of them.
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

// contains reports whether a row of the table is in the window.
func (d *dayFilter) contains(row schemas.Row, m *store.Meta) bool {
	if d.place(time.Unix(m.FirstSeen, 0)) < 0 {
		return false
	}
	_, keyed := d.keys.Of(row)
	return keyed
}

// split gives the user of a job's row another id on each day. So each day of a user is counted,
// sampled and clipped by itself, and no history reaches into another day. If a user were clipped
// across days, removing one day could move the gradient by twice the clip.
//
// Ids are integers below 2^51. The mantissa keeps the id and the exponent takes the day, so no two
// pairs meet. Models do not read the column.
func (d *dayFilter) split(row schemas.Row, m *store.Meta) {
	if d.user >= 0 {
		row[d.user] = math.Ldexp(0x1.8p52+row[d.user], d.place(time.Unix(m.FirstSeen, 0)))
	}
}
