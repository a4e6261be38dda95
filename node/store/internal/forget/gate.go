package forget

import (
	"iter"
	"math"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Matcher finds the tombstones that apply to rows of a schema. It is not safe for concurrent use.
type Matcher struct {
	ids   Identities
	times Times
	sets  markedSets // empty if no owner can match
	all   *Tombstone // applies to every row; nil unless the whole device was erased
}

// NewMatcher returns a Matcher that checks rows of the schema s against ts.
func NewMatcher(s *schemas.Schema, ts Tombstones) *Matcher {
	m := &Matcher{times: TimesOf(s)}
	if t, ok := ts.Find(Person{everyone}); ok {
		m.all = &t
	}
	if len(ts) > 0 && VisitorsOf(s).Searchable() {
		m.ids = IdentitiesOf(s)
		m.sets = ts.markedSets()
	}
	return m
}

// Idle reports whether the Matcher can never match a row, because no active tombstone applies to
// the schema.
func (m *Matcher) Idle() bool { return len(m.sets) == 0 && m.all == nil }

// of iterates over the tombstones of a row's owners, or of a guest's session. It skips tombstones
// in the state Lifted, which no longer block any rows.
func (m *Matcher) of(row schemas.Row, aliases records.Aliases) iter.Seq[Tombstone] {
	return func(yield func(Tombstone) bool) {
		if m.all != nil && !yield(*m.all) {
			return
		}
		for _, set := range m.sets {
			for hash := range m.ids.visitors.of(row, aliases) {
				if t, has := set.stones[set.marks.of(hash)]; has && t.State != Lifted && !yield(t) {
					return
				}
			}
		}
	}
}

// inErasedRecord reports whether a row without a customer belongs to an erased customer's record.
func (m *Matcher) inErasedRecord(row schemas.Row, from Provenance) bool {
	for value := range m.ids.ofRecord(row, from) {
		if _, erased := m.sets.find(value); erased {
			return true
		}
	}
	return false
}

// Erased reports whether a stored row must be destroyed because its owner was erased. This is true
// if the row arrived before the erasure, or if a tombstone would block the row from being imported.
// The row's timestamp is treated as having no time zone, because the store does not record whether
// it had one.
func (m *Matcher) Erased(row schemas.Row, from Provenance, arrived int64) bool {
	for t := range m.of(row, from.Aliases) {
		if arrived <= t.Erased || t.blocks(m.times.timing(row, arrived, Zoneless)) {
			return true
		}
	}
	return m.inErasedRecord(row, from)
}

// Unswept is like Erased for a Matcher of unswept tombstones. It selects the same guest events as
// Sessions.Covers.
func (m *Matcher) Unswept(row schemas.Row, from Provenance, arrived int64) bool {
	for t := range m.of(row, from.Aliases) {
		if arrived < t.Erased || t.blocks(m.times.timing(row, arrived, t.Timing)) {
			return true
		}
	}
	return m.inErasedRecord(row, from)
}

// Gate filters the rows of one import. It rejects rows that have expired, and rows whose owner has
// been erased. Rows must be passed to it in input order. It is not safe for concurrent use.
type Gate struct {
	Expired int // number of rows rejected as too old
	Blocked int // number of rows rejected because their owner was erased
	// Sessions holds the sessions of the blocked rows. The gate does not block their guest events.
	Sessions Sessions

	// Current returns the node's tombstones, which may be newer than those of NewGate.
	Current func() Tombstones

	source      records.Source
	sales       *erasedSales // set by the first call of BlocksSale
	matcher     *Matcher
	histories   *Histories
	now, cutoff int64
}

// NewGate returns a Gate that rejects rows dated before the cutoff, and rows that are blocked by
// one of the tombstones ts.
func NewGate(s *schemas.Schema, source records.Source, ts Tombstones, now, cutoff int64) *Gate {
	return &Gate{Current: func() Tombstones { return ts }, source: source, Sessions: Sessions{},
		matcher: NewMatcher(s, ts), histories: HistoriesOf(s), now: now, cutoff: cutoff}
}

// Admit reports whether a row may be stored. It may also modify the row's history columns, which
// list ids from earlier rows. It clears such a column if the column may contain an id from a
// rejected or erased row.
func (g *Gate) Admit(row schemas.Row, aliases records.Aliases, timing Timing) bool {
	if g.matcher.Idle() && g.cutoff == Never {
		return true
	}
	for t := range g.matcher.of(row, aliases) {
		g.histories.Note(row)
		if t.blocks(g.matcher.times.timing(row, g.now, timing)) {
			g.noteSession(row, t, timing)
			g.Blocked++
			return false
		}
	}
	from := Provenance{Source: g.source, Request: g.source == records.Loose,
		GuessedTime: timing == Undated}
	if g.matcher.inErasedRecord(row, from) {
		g.histories.Note(row)
		g.Blocked++
		return false
	}
	if g.IsExpired(row) {
		g.histories.Note(row)
		g.Expired++
		return false
	}
	g.histories.Blank(row)
	return true
}

// HasTombstones reports whether anyone was ever erased on the node.
func (g *Gate) HasTombstones() bool { return len(g.Current()) > 0 }

// IsExpired reports whether a row is dated before the retention period.
func (g *Gate) IsExpired(row schemas.Row) bool {
	at, dated := g.matcher.times.Of(row, g.now)
	return dated && at < g.cutoff
}

// BlocksSale is like UseSale for a new row without an id and a customer. If the result is true, the
// row counts as blocked, and must not be stored.
func (g *Gate) BlocksSale(row schemas.Row, s *schemas.Schema) bool {
	erased := g.UseSale(row, s)
	if erased {
		g.Blocked++
	}
	return erased
}

// UseSale reports whether a row equals an erased row without a key that no earlier call has used
// up. Call it for the rows that Admit blocked, before any call of BlocksSale. `s` is the row's
// schema. The table must be locked, so that no erasure is missed.
func (g *Gate) UseSale(row schemas.Row, s *schemas.Schema) bool {
	if g.sales == nil {
		g.sales = &erasedSales{used: Sales{}}
		if VisitorsOf(s).Searchable() {
			g.sales.sets = g.Current().markedSets()
		}
	}
	// Each request has its own gate, so an erased row would block every equal one. Only a time
	// makes that a repeat of the erased row, and not another guest's purchase.
	if len(g.sales.sets) == 0 || g.source == records.Loose && !hasTime(row, s) {
		return false
	}
	return g.sales.blocks(row, s)
}

func hasTime(row schemas.Row, s *schemas.Schema) bool {
	times := TimesOf(s)
	return len(times) > 0 && !math.IsNaN(row[times[0].from])
}
