package examples

import (
	"cmp"
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// Mark is a position in the order in which rows first arrived in a table. The zero Mark precedes
// all rows.
type Mark struct {
	Arrived int64  `json:"arrived"` // Unix time in seconds
	Place   uint64 `json:"place"`   // tie-breaker for rows that arrived in the same second
}

// EndOf returns the position in arrival order just after all rows that arrived before t.
func EndOf(t time.Time) Mark { return Mark{t.Unix() - 1, math.MaxUint64 - 1} }

// Compare returns -1, 0 or 1 if m is earlier than, equal to or later than o.
func (m Mark) Compare(o Mark) int {
	return cmp.Or(cmp.Compare(m.Arrived, o.Arrived), cmp.Compare(m.Place, o.Place))
}

// LastArrival returns the position, in arrival order, of the table's newest row.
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
		if end := (Mark{span.last, version.Place<<16 | uint64(span.rows-1)}); end.Compare(last) > 0 {
			last = end
		}
	}
	return last, nil
}

// Arrivals passes newly arrived training and validation rows to the callback. It selects the rows
// that arrived between two bounds: the position `after` and the time `before`. Both bounds are
// exclusive. If there are more than maxRows such rows, it passes only the newest. A row that
// replaces an existing row does not count as new. Rows whose label the schema does not list are
// only counted.
//
// For a recommender's table, the callback also receives each customer's earlier items (`has`).
func (r *Reader) Arrivals(
	after Mark, before time.Time, maxRows int, do func(rows []schemas.Row, has [][]int32) error,
) (unlisted int64, _ error) {
	f := filter{part: trainAndValidation, from: earliest, first: after.Arrived,
		firstPosition: after.Place + 1,
		until:         before.Unix() - 1}
	s, err := r.newest(f, maxRows)
	if err != nil || s.n == 0 {
		return 0, err
	}
	return int64(s.unlisted), s.each(true, do)
}

// OrderCache caches the time order of a table's blocks between readers. It holds no row values. The
// zero value is an empty cache.
type OrderCache struct {
	table *store.Store
	// The previous reader's snapshot. It is already closed, but its Err method still reports
	// whether rows have been removed since the snapshot was taken.
	from  *store.Snapshot
	order *timeOrder
}

// Incremental is like Pool.Background, for callers that read a table repeatedly. It saves the time
// order of the table's blocks in the given cache. The next call then has to index only the blocks
// that have changed.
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

// Stored is a selection of training and validation rows as the table stores them. The rows are not
// converted to the reader's schema.
type Stored struct{ s *rows }

// StoredAfter returns the rows that arrived after the given position. If there are more than
// maxRows, it returns only the newest.
func (r *Reader) StoredAfter(after Mark, maxRows int) (Stored, error) {
	s, err := r.newest(filter{part: trainAndValidation, from: earliest, first: after.Arrived,
		firstPosition: after.Place + 1, until: noDeadline, raw: true}, maxRows)
	return Stored{s}, err
}

// StoredUntil returns the rows in the training window that arrived up to the given position. It
// includes all rows that arrived in the same second as that position.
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

// Each passes every row to the `do` callback. The row is valid only during that call. The `pause`
// callback is called before each block of rows is read.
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

// newest returns the rows that match a filter. If there are more than maxRows, it returns only the
// newest.
func (r *Reader) newest(f filter, maxRows int) (*rows, error) {
	s, err := r.count(f)
	if err == nil && s.n > maxRows {
		if f.from, err = s.nth(maxRows); err == nil {
			s, err = r.count(f)
		}
	}
	return s, err
}
