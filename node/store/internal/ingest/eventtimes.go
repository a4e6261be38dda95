package ingest

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// eventClock keeps the times of an event log comparable. It converts Unix times to the unit of the
// stored events, and gives a time to each posted event that has none.
//
// Such an event gets the node's time, but always sorts after the stored events. They may be ahead
// of the node's clock, because a local time without a zone is read as UTC.
type eventClock struct {
	at     int     // offset of the time in a row
	newest float64 // as stored; NaN if there are no events
	unit   schemas.TimeUnit
	now    time.Time
}

// newEventClock returns nil unless the table is an event log. It reads at most one block.
func newEventClock(tx *table.Tx) *eventClock {
	st := tx.Base()
	if st.Schema.Problem() != schemas.Events {
		return nil
	}
	c := &eventClock{at: schemas.EventPlaces(st.Schema).Time, newest: math.NaN(), now: tx.Now()}
	for _, r := range st.Imports {
		if r.NewestEvent != 0 {
			c.observe(r.NewestEvent)
		}
	}
	// The events may all be far in the future, or date from before the table was an event log.
	var rows engine.Rows
	if math.IsNaN(c.newest) && len(st.Blocks) > 0 &&
		tx.Read(st.Blocks[len(st.Blocks)-1].Place, &rows) == nil {
		for i := range rows.Len() {
			c.observe(rows.Row(i)[c.at])
		}
	}
	return c
}

func (c *eventClock) observe(x float64) {
	if x > c.newest || math.IsNaN(c.newest) {
		c.newest = x
		_, c.unit = schemas.TimeOf(x)
	}
}

// convert writes a row's time in the unit of the stored events. c may be nil.
func (c *eventClock) convert(row schemas.Row) {
	if c != nil {
		row[c.at] = schemas.InUnit(row[c.at], c.unit)
	}
}

// stampEvents converts the times of a batch of events, and fills in the missing ones. The caller
// must hold the edit lock.
func (b *batchWriter) stampEvents(tx *table.Tx) {
	c := newEventClock(tx)
	if c == nil {
		return
	}
	for i := range b.rows {
		row := b.rows[i].values
		if math.IsNaN(row[c.at]) {
			row[c.at] = c.next()
			b.rows[i].timing = forget.Exact
			// A time that follows stored events from the future is as uncertain as a local one.
			if records.Seconds(row[c.at]) > float64(c.now.Unix())+records.Slack {
				b.src.CSV.Review.Clocks |= validate.LocalClock
				b.src.CSV.Review.NoteClocks(tx.Schema())
			}
			c.observe(row[c.at])
			continue
		}
		c.convert(row)
		if engine.IsPlausibleEvent(row[c.at], c.now.Unix()) {
			c.observe(row[c.at])
		}
	}
}

func (c *eventClock) next() float64 {
	now := schemas.TimeLike(c.newest, float64(c.now.UnixMicro())/1e6)
	if !(now <= c.newest) {
		return now
	}
	later := math.Nextafter(c.newest, math.Inf(1))
	if _, unit := schemas.TimeOf(later); unit != c.unit { // such as second 60 of a date in digits
		return c.newest
	}
	return later
}

// putOldestFirst reverses a batch that is part of a newest-first export. A single earlier time is
// no evidence of that, because an app may send one event late.
func (b *batchWriter) putOldestFirst() {
	if len(b.rows) <= 2 || b.untimed {
		return
	}
	d := schemas.NewRowDirection(b.growth.Schema())
	for _, row := range b.rows {
		d.AddRow(row.values)
	}
	if d.Backwards() && d.Falls() > 1 {
		slices.Reverse(b.rows)
	}
}

// lacksTimes reports whether the batch has events that need the node's time.
func (b *batchWriter) lacksTimes() bool {
	s := b.growth.Schema()
	if s.Problem() != schemas.Events {
		return false
	}
	at := schemas.EventPlaces(s).Time
	return slices.ContainsFunc(b.rows, func(row postedRow) bool {
		return math.IsNaN(row.values[at])
	})
}
