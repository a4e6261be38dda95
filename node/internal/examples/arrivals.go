package examples

import (
	"cmp"
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// Mark is a point in the order in which a table first got its rows. The zero Mark precedes all.
type Mark struct {
	Arrived int64  `json:"arrived"` // in seconds since 1970
	Place   uint64 `json:"place"`   // tells apart the rows of one second
}

// EndOf returns the mark after all rows that arrived before a time.
func EndOf(t time.Time) Mark { return Mark{t.Unix() - 1, math.MaxUint64 - 1} }

// Compare orders marks by time.
func (m Mark) Compare(o Mark) int {
	return cmp.Or(cmp.Compare(m.Arrived, o.Arrived), cmp.Compare(m.Place, o.Place))
}

// LastArrival returns the mark of the row that came last.
func (r *Reader) LastArrival() (last Mark, _ error) {
	for block, version := range r.order.blocks {
		rows := r.countIn(block, trainAndValidation) + r.countIn(block, store.Held)
		if rows == 0 {
			continue
		}
		span, err := r.spanOf(block)
		if err != nil {
			return last, err
		}
		if end := (Mark{span.last, version.Place<<16 | uint64(rows-1)}); end.Compare(last) > 0 {
			last = end
		}
	}
	return last, nil
}

// Arrivals calls do with the training and validation rows that came after a mark and before a time:
// all, or the newest if there are more than maxRows. A row that replaces another is not new. has is
// as in Validation.
func (r *Reader) Arrivals(
	after Mark, before time.Time, maxRows int, do func(rows []schemas.Row, has [][]int32) error,
) error {
	f := filter{part: trainAndValidation, from: earliest, first: after.Arrived,
		firstPosition: after.Place + 1,
		until:         before.Unix() - 1}
	s, err := r.newest(f, maxRows)
	if err != nil || s.n == 0 {
		return err
	}
	return s.each(true, do)
}

// OrderCache is what readers have learnt of the order of a table's blocks. It holds no values. The
// zero value is empty.
type OrderCache struct {
	table *store.Store
	from  *store.Snapshot // closed; its Err tells whether rows have gone since
	order *timeOrder
}

// Incremental is Background for a caller that comes back. The reader keeps in a layout what it
// learns, so the next one reads only the blocks that have changed.
func (p *Pool) Incremental(
	table *store.Store, schema *schemas.Schema, l *OrderCache,
) (*Reader, error) {
	r, err := p.Background(table, schema)
	if err != nil {
		return nil, err
	}
	if l.table == table && l.from.Err() == nil {
		r.order = l.order
		r.order.follow(r.snapshot)
	}
	*l = OrderCache{table, r.snapshot, r.order}
	return r, nil
}

// Stored is some training and validation rows as the table has them, whatever the reader's schema.
type Stored struct{ s *rows }

// StoredAfter returns the rows that came after a mark: all, or the newest if there are more than
// maxRows.
func (r *Reader) StoredAfter(after Mark, maxRows int) (Stored, error) {
	s, err := r.newest(filter{part: trainAndValidation, from: earliest, first: after.Arrived,
		firstPosition: after.Place + 1, until: noDeadline, raw: true}, maxRows)
	return Stored{s}, err
}

// StoredUntil returns the rows of the training window that had come by the second of a mark.
func (r *Reader) StoredUntil(last Mark) (Stored, error) {
	from, err := r.startOf(r.train)
	if err != nil {
		return Stored{}, err
	}
	s, err := r.count(filter{part: trainAndValidation, from: from, until: last.Arrived, raw: true})
	return Stored{s}, err
}

// Len returns the number of rows.
func (s Stored) Len() int { return s.s.n }

// Each calls do with each row, which is valid during the call. It calls pause before each block.
func (s Stored) Each(pause func() error, do func(schemas.Row)) error {
	for block, n := range s.s.counts {
		if n == 0 {
			continue
		}
		err := cmp.Or(pause(), s.s.read(block, func(row schemas.Row, _ bool) { do(row) }))
		if err != nil {
			return err
		}
	}
	return nil
}

// newest is count for at most maxRows of the newest rows.
func (r *Reader) newest(f filter, maxRows int) (*rows, error) {
	s, err := r.count(f)
	if err == nil && s.n > maxRows {
		if f.from, err = s.nth(maxRows); err == nil {
			s, err = r.count(f)
		}
	}
	return s, err
}
