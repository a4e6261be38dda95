package forget

import "choir.example/internal/data/schemas"

// Sessions holds the sessions in which a Gate has blocked an event of an erased customer, by the
// value that a Person holds for them. The erasure may not have known them, but covers their guest
// events too.
type Sessions map[float64]erasedSession

type erasedSession struct {
	stone Tombstone
	// timing is that of the blocked event. It stands in for that of the session's other events,
	// which the store does not record.
	timing Timing
}

// noteSession records the session of a row that the tombstone t has blocked.
func (g *Gate) noteSession(row schemas.Row, t Tombstone, timing Timing) {
	m := g.matcher
	session, inSession := m.ids.visitors.Session(row)
	if !inSession || !m.ids.visitors.Named(row) || m.all != nil && t == *m.all {
		return
	}
	t.State = Blocks
	if own, has := m.sets.find(session); has && own.Erased >= t.Erased {
		t = own // the owner may have lifted it
	}
	if noted, has := g.Sessions[session]; t.State != Lifted &&
		(!has || noted.stone.Erased < t.Erased) {
		g.Sessions[session] = erasedSession{t, timing}
	}
}

// Covers returns a test for the guest events that the erasures cover, given the time of their
// arrival. The rows have the schema s.
func (all Sessions) Covers(s *schemas.Schema) func(row schemas.Row, arrived int64) bool {
	visitors := VisitorsOf(s)
	times := TimesOf(s)
	return func(row schemas.Row, arrived int64) bool {
		session, inSession := visitors.Session(row)
		e, erased := all[session]
		return inSession && erased && visitors.Guest(row) &&
			(arrived < e.stone.Erased || e.stone.blocks(times.timing(row, arrived, e.timing)))
	}
}

// BlockingSessions is like Blocking for sessions. It omits those that are blocked already.
func (ts Tombstones) BlockingSessions(sessions Sessions) Tombstones {
	added := Tombstones{}
	for s, stones := range ts {
		marks := newMarker(s)
		for session, e := range sessions {
			m := marks.of(session)
			if old := stones[m]; old.Orders == 0 ||
				old.State != Ordered && old.Erased < e.stone.Erased {
				added.put(s, m, Tombstone{State: Blocks, Erased: e.stone.Erased,
					Until: max(e.stone.Until, old.Until), Orders: old.Orders + 1,
					Unswept: true, Timing: e.timing})
			}
		}
	}
	return added
}
