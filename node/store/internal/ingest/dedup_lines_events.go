package ingest

import (
	"math"

	"choir.example/internal/data/schemas"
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
	p.pairBy(func(l line) uint64 { return l[lineInputs] ^ visitorOf(l) }, 0, 0)
	byCustomer := func(l line) uint64 { return l[lineInputs] ^ customerOf(l) }
	p.pairBy(byCustomer, lineSessionless, 0)
	p.pairBy(byCustomer, 0, lineSessionless)
}
