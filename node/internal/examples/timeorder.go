package examples

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// stamp is the key by which rows are sorted in time order. Each row has a unique stamp, which does
// not change when other rows are added or modified.
type stamp struct {
	time     int64  // Unix seconds: the row's own time if plausible, otherwise its arrival time
	arrived  int64  // when the row first reached the node
	position uint64 // Block.Place<<16 | the row's index in its block
}

// In time order, `earliest` sorts before every row and `latest` sorts after every row.
var (
	earliest = stamp{time: math.MinInt64}
	latest   = stamp{time: math.MaxInt64}
)

func (a stamp) compare(b stamp) int {
	if a.time != b.time {
		return cmp.Compare(a.time, b.time)
	}
	return cmp.Or(cmp.Compare(a.arrived, b.arrived), cmp.Compare(a.position, b.position))
}

func (a stamp) before(b stamp) bool { return a.compare(b) < 0 }

// next returns the position in time order that immediately follows a.
func (a stamp) next() stamp { return stamp{a.time, a.arrived, a.position + 1} }

func newestFirst(a, b stamp) int { return b.compare(a) }

// span holds the range of times that the rows of one block cover.
type span struct {
	oldest, newest stamp
	first, last    int64 // earliest and latest arrival times
	// `estimated` is true if some rows have an implausible arrival time. Each such row uses the
	// arrival time of an earlier row instead.
	estimated bool
	rows      int // number of rows, including those that wait for their outcome
}

// timeOrder is a block-level index of a table's rows by time. It stores nothing per row, and after
// the table changes only the changed blocks need to be read.
type timeOrder struct {
	column   string // name of the time column; empty if there is none
	offset   int    // offset of the time column in a row
	revision uint64
	blocks   []store.BlockVersion
	spans    map[store.BlockVersion]span // computed on demand
	starts   map[windowKey]windowStart
	// selections caches the results of rowsOf. It is cleared when the table changes.
	selections map[selectionKey]*selection
	// horizon is the latest plausible arrival time, in Unix seconds. A later arrival time must have
	// come from an incorrect clock. horizon is 0 while the system clock is not set.
	horizon int64
	// `before` caches one time for each block: the last plausible arrival time in the preceding
	// blocks.
	before map[int]int64
}

// follow updates the index for a new snapshot and drops cached entries that are no longer valid.
func (o *timeOrder) follow(sn *store.Snapshot) {
	column, place, schema := "", 0, sn.Schema()
	for i := range schema.Columns {
		if c := &schema.Columns[i]; c.Kind == schemas.Time && column == "" {
			column = c.Name
			place, _ = schema.Place(column)
		}
	}
	blocks := make([]store.BlockVersion, sn.Blocks())
	for i := range blocks {
		blocks[i] = sn.Version(i)
	}
	var horizon int64
	if now := sn.Now().Unix(); now >= minPlausibleTime {
		horizon = now + day
	}
	switch {
	// Start a new index if there is none yet, if the time column has changed, or if the clock was
	// set back by more than a day.
	case o.spans == nil || o.column != column || o.horizon-horizon > day:
		*o = timeOrder{starts: map[windowKey]windowStart{}}
	case horizon-o.horizon <= day && o.revision == sn.Revision() && slices.Equal(o.blocks, blocks):
		return
	case o.horizon == 0 && horizon > 0:
		*o = timeOrder{starts: map[windowKey]windowStart{}}
	}
	spans := map[store.BlockVersion]span{}
	for _, b := range blocks {
		if s, known := o.spans[b]; known && !s.estimated {
			spans[b] = s
		}
	}
	for key, s := range o.starts {
		if !s.settled {
			delete(o.starts, key)
		}
	}
	*o = timeOrder{column, place, sn.Revision(), blocks, spans, o.starts,
		map[selectionKey]*selection{},
		horizon, map[int]int64{}}
}

const (
	day = 24 * 60 * 60
	// minPlausibleTime is 1 January 2002. An earlier arrival comes from a clock that was never set.
	minPlausibleTime = 1_009_843_200
)

// ArrivalOf returns when a row first reached the node. With a label delay, it returns when the
// row's label became final.
func ArrivalOf(m *store.Meta) int64 {
	at := m.Arrived
	// If m.FirstSeen is near zero, its real value was lost when a backup was restored. Use
	// m.Arrived in that case.
	if m.FirstSeen > day {
		at = min(m.FirstSeen, at)
	}
	return cmp.Or(m.Matured, at)
}

// arrivalOf is like ArrivalOf, and also reports whether the time is plausible.
func (o *timeOrder) arrivalOf(m *store.Meta) (at int64, plausible bool) {
	at = ArrivalOf(m)
	return at, o.horizon == 0 || at >= minPlausibleTime && at <= o.horizon
}

// lastArrival returns the last plausible arrival time among rows, or 0 if there is none.
func (o *timeOrder) lastArrival(rows []store.Meta) int64 {
	for i := len(rows) - 1; i >= 0; i-- {
		if at, plausible := o.arrivalOf(&rows[i]); plausible {
			return at
		}
	}
	return 0
}

// arrivalBefore returns the last plausible arrival time before row i of a block, or 0 if there is
// none.
func (r *Reader) arrivalBefore(block int, rows *store.Batch, i int) int64 {
	o := r.order
	if _, plausible := o.arrivalOf(&rows.Meta[0]); plausible {
		return o.lastArrival(rows.Meta[:i])
	}
	at, known := o.before[block]
	if known {
		return at
	}
	var earlier store.Batch
	for b := block - 1; b >= 0 && at == 0 && !known; b-- {
		// Skip a damaged block. The error is reported later, when the block's rows are needed.
		if r.snapshot.Read(b, &earlier) == nil {
			at = o.lastArrival(earlier.Meta)
		}
		if at == 0 {
			at, known = o.before[b]
		}
	}
	o.before[block] = at
	return at
}

// stampOf returns the key by which row i of a block is sorted in time order. It normally uses the
// value in the row's time column, and falls back to the time at which the row arrived. There are
// these special cases:
//
//   - A time near 1970 is a counter or a placeholder, and is ignored. Other old times are trusted,
//     so that rows imported from an archive do not count as recent. (The retention period treats
//     old times differently.)
//   - A time that is more than a day after the row's arrival is ignored, because time zones cannot
//     explain such a difference.
//   - A row with an implausible arrival time gets the arrival time of the row stored before it.
//   - A row that comes from feedback on a prediction is never dated before its arrival. Its time
//     column may refer to something else, such as the customer's first visit.
func (r *Reader) stampOf(block int, rows *store.Batch, i int) stamp {
	o, m := r.order, &rows.Meta[i]
	at, plausible := o.arrivalOf(m)
	if !plausible {
		at = r.arrivalBefore(block, rows, i)
	}
	s := stamp{at, at, o.blocks[block].Place<<16 | uint64(i)}
	if o.column == "" {
		return s
	}
	own := schemas.StoredTime(rows.Row(i)[o.offset]).Unix()
	ahead := own > m.Arrived+day && m.Arrived >= minPlausibleTime || own > o.horizon+day &&
		o.horizon > 0
	if o.hasDate(rows.Row(i)) && !ahead {
		s.time = own
	}
	if s.time < at && r.snapshot.IsFeedback(block) {
		s.time = at
	}
	return s
}

// spanOf returns the range of times that the rows of a block cover. The block must not be empty.
func (r *Reader) spanOf(block int) (span, error) {
	version := r.order.blocks[block]
	s, known := r.order.spans[version]
	if known {
		return s, nil
	}
	if err := r.snapshot.ReadWithWaiting(block, &r.batch); err != nil {
		return s, &ReadError{err}
	}
	s = span{latest, earliest, math.MaxInt64, math.MinInt64, false, r.batch.Len()}
	for i := range r.batch.Len() {
		at := r.stampOf(block, &r.batch, i)
		_, plausible := r.order.arrivalOf(&r.batch.Meta[i])
		s.estimated = s.estimated || !plausible
		if at.before(s.oldest) {
			s.oldest = at
		}
		if s.newest.before(at) {
			s.newest = at
		}
		s.first, s.last = min(s.first, at.arrived), max(s.last, at.arrived)
	}
	r.order.spans[version] = s
	return s, nil
}

// maxSampleStamps is the maximum number of row timestamps that a sample holds in memory.
const maxSampleStamps = 1 << 15

// sample holds the timestamps of evenly spaced rows within a time range. It is used to find the nth
// newest row without sorting the whole table.
type sample struct {
	stamps []stamp // newest first
	// Total number of rows in the time range. It equals len(stamps) if every row was sampled.
	inside int
	newer  int // number of rows that are newer than the time range
}

// sample returns a sample of the timestamps of the rows in the time range [from, to). It reads only
// the blocks that overlap the range.
func (s *rows) sample(from, to stamp) (m sample, err error) {
	stride := 1
	take := func(_ schemas.Row, mine bool) {
		switch {
		case !mine || s.at.before(from):
		case !s.at.before(to):
			m.newer++
		default:
			if len(m.stamps) == maxSampleStamps && m.inside%stride == 0 {
				for i := range maxSampleStamps / 2 {
					m.stamps[i] = m.stamps[2*i]
				}
				m.stamps, stride = m.stamps[:maxSampleStamps/2], 2*stride
			}
			if m.inside%stride == 0 {
				m.stamps = append(m.stamps, s.at)
			}
			m.inside++
		}
	}
	s.stamped = true
	for block, n := range s.counts {
		if n == 0 {
			continue
		}
		switch span, err := s.spanOf(block); {
		case err != nil:
			return m, err
		case !span.oldest.before(to):
			m.newer += int(n)
		case !span.newest.before(from):
			if err := s.read(block, take); err != nil {
				return m, err
			}
		}
	}
	slices.SortFunc(m.stamps, newestFirst)
	return m, nil
}

// index returns the approximate index in the sample of the nth newest row in the range.
func (m sample) index(n int) int {
	return int(int64(n-1) * int64(len(m.stamps)) / int64(m.inside))
}

// nth returns the timestamp of the nth newest row, counting from 1. It samples the rows repeatedly,
// and each pass narrows the search range by a factor of about 40 (Floyd and Rivest 1975, "Expected
// time bounds for selection").
func (s *rows) nth(n int) (stamp, error) {
	outerFrom, outerTo, err := s.bounds(n)
	for from, to := outerFrom, outerTo; err == nil; {
		var m sample
		switch m, err = s.sample(from, to); {
		case err != nil:
		case n <= m.newer && to != outerTo:
			from, to, outerFrom = to, outerTo, to
		case n > m.newer+m.inside && from != outerFrom:
			from, to, outerTo = outerFrom, from, from
		case n <= m.newer || n > m.newer+m.inside:
			err = errMiscounted(s.n)
		case len(m.stamps) == m.inside:
			return m.stamps[n-m.newer-1], nil
		default:
			// Narrow the time range around the estimated index of the nth newest row in the sample.
			// To allow for error, keep `margin` sampled rows on each side of that index. This is
			// four standard deviations of the estimate, even for the largest possible sample.
			const margin = 360
			outerFrom, outerTo = from, to
			i := m.index(n - m.newer)
			if i+margin < len(m.stamps) {
				from = m.stamps[i+margin]
			}
			if i >= margin {
				to = m.stamps[i-margin]
			}
		}
	}
	return stamp{}, err
}

// bounds returns a time range that contains the nth newest row. It uses only the oldest and newest
// timestamp of each block. If the table is nearly sorted by time, the range covers only a few
// blocks.
func (s *rows) bounds(n int) (from, to stamp, _ error) {
	type end struct {
		stamp
		rows int
	}
	var oldest, newest []end
	for block, rows := range s.counts {
		if rows == 0 {
			continue
		}
		span, err := s.spanOf(block)
		if err != nil {
			return from, to, err
		}
		oldest = append(oldest, end{span.oldest, int(rows)})
		newest = append(newest, end{span.newest, int(rows)})
	}
	reach := func(ends []end) stamp {
		slices.SortFunc(ends, func(a, b end) int { return newestFirst(a.stamp, b.stamp) })
		left := n
		for _, e := range ends {
			if left -= e.rows; left <= 0 {
				return e.stamp
			}
		}
		return earliest
	}
	return reach(oldest), reach(newest).next(), nil
}
