package forget

import (
	"iter"

	"choir.example/internal/data/schemas"
)

// Matcher finds the tombstones of a schema's rows. It is not safe for concurrent use.
type Matcher struct {
	owners Owners
	times  Times
	sets   []markedSet // none if no row can match
}

type markedSet struct {
	marks  *marker
	stones map[mark]Tombstone
}

// NewMatcher returns the matcher of some tombstones.
func NewMatcher(s *schemas.Schema, ts Tombstones) *Matcher {
	m := &Matcher{owners: OwnersOf(s), times: TimesOf(s)}
	if len(m.owners) == 0 {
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

// Idle reports whether no row can match.
func (m *Matcher) Idle() bool { return len(m.sets) == 0 }

// of yields the tombstones of a row's owners, except lifted ones.
func (m *Matcher) of(row schemas.Row) iter.Seq[Tombstone] {
	return func(yield func(Tombstone) bool) {
		for _, set := range m.sets {
			for hash := range m.owners.of(row) {
				if t, has := set.stones[set.marks.of(hash)]; has && t.State != Lifted && !yield(t) {
					return
				}
			}
		}
	}
}

// Erased reports whether a stored row must go: it had arrived before an erasure, or would be
// blocked if it arrived now. A stored row does not say whether its time named a zone.
func (m *Matcher) Erased(row schemas.Row, arrived int64) bool {
	for t := range m.of(row) {
		if arrived <= t.Erased || t.blocks(m.times.timing(row, arrived, Zoneless)) {
			return true
		}
	}
	return false
}

// Gate decides about the rows of one import, in their order. It is not safe for concurrent use.
type Gate struct {
	Expired int // rows that were too old
	Blocked int // rows of erased owners

	matcher     *Matcher
	histories   *Histories
	now, cutoff int64
}

// NewGate returns a gate that refuses rows before cutoff, and those that tombstones block.
func NewGate(s *schemas.Schema, ts Tombstones, now, cutoff int64) *Gate {
	return &Gate{matcher: NewMatcher(s, ts), histories: HistoriesOf(s), now: now, cutoff: cutoff}
}

// Admit reports whether a row may be stored. It blanks histories that may hold refused or erased
// rows.
func (g *Gate) Admit(row schemas.Row, timing Timing) bool {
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
