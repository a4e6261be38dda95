package forget

import (
	"iter"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Matcher finds the tombstones that apply to rows of a schema. It is not safe for concurrent use.
type Matcher struct {
	visitors Visitors
	times    Times
	// sets holds the tombstones, grouped by HMAC secret. It is empty if no owner can match.
	sets []markedSet
	all  *Tombstone // applies to every row; nil unless the whole device was erased
}

type markedSet struct {
	marks  *marker
	stones map[mark]Tombstone
}

// NewMatcher returns a Matcher that checks rows of the schema s against ts.
func NewMatcher(s *schemas.Schema, ts Tombstones) *Matcher {
	m := &Matcher{visitors: VisitorsOf(s), times: TimesOf(s)}
	if t, ok := ts.Find(Person{everyone}); ok {
		m.all = &t
	}
	if !m.visitors.Searchable() {
		return m
	}
	for key, stones := range ts {
		for _, t := range stones {
			if t.State != Lifted {
				m.sets = append(m.sets, markedSet{newMarker(key), stones})
				break
			}
		}
	}
	return m
}

// Idle reports whether the Matcher can never match a row, because no active tombstone applies to
// the schema.
func (m *Matcher) Idle() bool { return len(m.sets) == 0 && m.all == nil }

// of iterates over the tombstones of a row's owners, or of a guest's session. It skips tombstones
// in the state Lifted, which no longer block any rows.
func (m *Matcher) of(row schemas.Row) iter.Seq[Tombstone] {
	return func(yield func(Tombstone) bool) {
		if m.all != nil && !yield(*m.all) {
			return
		}
		for _, set := range m.sets {
			for hash := range m.visitors.of(row) {
				if t, has := set.stones[set.marks.of(hash)]; has && t.State != Lifted && !yield(t) {
					return
				}
			}
		}
	}
}

// Erased reports whether a stored row must be destroyed because its owner was erased. This is true
// if the row arrived before the erasure, or if the owner's tombstone would block the row from being
// imported. The row's timestamp is treated as having no time zone, because the store does not
// record whether it had one.
func (m *Matcher) Erased(row schemas.Row, arrived int64) bool {
	for t := range m.of(row) {
		if arrived <= t.Erased || t.blocks(m.times.timing(row, arrived, Zoneless)) {
			return true
		}
	}
	return false
}

// Gate filters the rows of one import. It rejects rows that have expired, and rows whose owner has
// been erased. Rows must be passed to it in input order. It is not safe for concurrent use.
type Gate struct {
	Expired int // number of rows rejected as too old
	Blocked int // number of rows rejected because their owner was erased

	matcher     *Matcher
	histories   *Histories
	now, cutoff int64
}

// NewGate returns a Gate that rejects rows dated before the cutoff, and rows that are blocked by
// one of the tombstones ts.
func NewGate(s *schemas.Schema, source records.Source, ts Tombstones, now, cutoff int64) *Gate {
	return &Gate{matcher: NewMatcher(s, ts), histories: HistoriesOf(s), now: now, cutoff: cutoff}
}

// Admit reports whether a row may be stored. It may also modify the row's history columns, which
// list ids from earlier rows. It clears such a column if the column may contain an id from a
// rejected or erased row.
func (g *Gate) Admit(row schemas.Row, aliases records.Aliases, timing Timing) bool {
	if g.matcher.Idle() && g.cutoff == Never {
		return true
	}
	for t := range g.matcher.of(row) {
		g.histories.Note(row)
		if t.blocks(g.matcher.times.timing(row, g.now, timing)) {
			g.Blocked++
			return false
		}
	}
	if at, dated := g.matcher.times.Of(row, g.now); dated && at < g.cutoff {
		g.histories.Note(row)
		g.Expired++
		return false
	}
	g.histories.Blank(row)
	return true
}
