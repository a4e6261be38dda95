package ingest

import (
	"context"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// Two rows of an event log are the same event if they have the same visitor, time, kind, item and
// search term. Other columns may differ: a posted event may omit them, and a later export may know
// the customer of a guest's session.

// In the line of an event, the label's hash gives way to two hashes of visitorBits each: the
// visitor, who is the session if there is one, and the customer.
const visitorBits = 28

func visitorOf(l line) uint64  { return l[lineLabel] >> (8 + visitorBits) }
func customerOf(l line) uint64 { return l[lineLabel] >> 8 & (1<<visitorBits - 1) }

// describeEvents is linePairs.describer for an event log.
func describeEvents(tx *table.Tx, absent []string) func(schemas.Row) (line, bool) {
	s, added := tx.Schema(), addedColumns(tx)
	type column = *schemas.Column
	set := newRowHasher(s, func(c column) bool { return c.Kind == schemas.Time || c.Name == s.Label })
	action := newRowHasher(s, func(c column) bool {
		return (c.Event || c.Search) && !isAmong(absent, c) && !isAmong(added, c)
	})
	values := newRowHasher(s, func(c column) bool { return !isAmong(absent, c) })
	sessions := newRowHasher(s, func(c column) bool { return c.Session })
	customers := newRowHasher(s, func(c column) bool { return c.Owner })
	places := schemas.EventPlaces(s)
	return func(row schemas.Row) (line, bool) {
		customer := customers.hash(row)[0] >> (64 - visitorBits)
		visitor, flags := customer, uint64(lineSessionless)
		if session, _ := places.Visitor(row); !math.IsNaN(session) {
			visitor, flags = sessions.hash(row)[0]>>(64-visitorBits), 0
		}
		return line{lineSet: set.hash(row)[0], lineInputs: action.hash(row)[0],
			lineValues: values.hash(row)[0], lineLabel: (visitor<<visitorBits|customer)<<8 | flags}, true
	}
}

// pairEvents pairs the events of the current set, which have the same time and item.
func (p *linePairs) pairEvents() {
	p.pairBy(func(l line) uint64 { return l[lineValues] }, 0, 0)
	p.pairBy(func(l line) uint64 { return l[lineInputs] ^ l[lineLabel]>>8 }, 0, 0) // both hashes
	p.pairBy(func(l line) uint64 { return l[lineInputs] ^ visitorOf(l) }, 0, 0)
	byCustomer := func(l line) uint64 { return l[lineInputs] ^ customerOf(l) }
	p.pairBy(byCustomer, lineSessionless, 0)
	p.pairBy(byCustomer, 0, lineSessionless)
}

// completeEvent turns `row`, an incoming copy of stored event i, into the event to store. That is
// the stored event, with its missing values taken from the copy. It reports whether to store it,
// which is the case if the event gains a value or a new retention period, and no erasure covers it.
func (u *upsert) completeEvent(
	row schemas.Row, rows *engine.Rows, i int, erased table.Predicate,
) bool {
	stored, m, shape := rows.Row(i), &rows.Meta[i], u.tx.Shape()
	for _, at := range shape.Columns {
		from, to := at[0], at[0]+at[1]
		if !slices.EqualFunc(stored[from:to], shape.Blank[from:to], sameValue) {
			copy(row[from:to], stored[from:to])
		}
	}
	// The gate has judged only the copy, which may have a later time if the table has a key.
	if m.Hidden&table.HiddenErased != 0 || erased(stored, m) || erased(row, m) {
		return false
	}
	if m.Hidden&table.HiddenExpired != 0 {
		return u.revives(rows, i)
	}
	return u.hasher.hash(row) != u.hasher.hash(stored)
}

// filePeriod finds the stored blocks that have no event in a file's range of times. It does so
// before the import takes the edit lock, so posted events wait only while the other blocks are
// compared. Its methods accept a nil receiver.
type filePeriod struct {
	table       *table.Table
	at          int // offset of the time in a row of the file
	first, last float64
	outside     map[engine.BlockVersion]bool
}

func newFilePeriod(t *table.Table, s *schemas.Schema) *filePeriod {
	if !schemas.IsEventLog(s) || !schemas.MergesLines(s) {
		return nil
	}
	return &filePeriod{table: t, at: schemas.EventPlaces(s).Time, first: math.Inf(1),
		last: math.Inf(-1), outside: map[engine.BlockVersion]bool{}}
}

func (p *filePeriod) add(row schemas.Row) {
	if p != nil {
		p.first, p.last = min(p.first, row[p.at]), max(p.last, row[p.at])
	}
}

// survey reads the table. It leaves an unreadable block for the merge to report.
func (p *filePeriod) survey(ctx context.Context) {
	if p == nil {
		return
	}
	sn := p.table.Pin()
	defer sn.Close()
	if !schemas.IsEventLog(sn.State().Schema) { // the schema has changed, so the import will fail
		return
	}
	at := schemas.EventPlaces(sn.State().Schema).Time
	var rows engine.Rows
	for _, b := range sn.State().Blocks {
		outside := ctx.Err() == nil && sn.ReadBlock(b, &rows) == nil
		for i := 0; outside && i < rows.Len(); i++ {
			outside = rows.Row(i)[at] < p.first || rows.Row(i)[at] > p.last
		}
		p.outside[b.Version()] = outside
	}
}

// candidates returns the blocks that may hold events of the file.
func (p *filePeriod) candidates(blocks []*engine.Block) []*engine.Block {
	return slices.DeleteFunc(slices.Clone(blocks),
		func(b *engine.Block) bool { return p != nil && p.outside[b.Version()] })
}
