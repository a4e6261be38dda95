package table

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// SessionsOf returns the sessions of the rows that the predicate selects and that name a customer.
// The guest events of these sessions count as that customer's. After an error, the result holds the
// sessions found so far.
func (pass *RowPass) SessionsOf(selected Predicate) (forget.Person, error) {
	if schemas.SessionColumn(pass.Schema()) == nil {
		return nil, nil
	}
	visitors, found := forget.VisitorsOf(pass.Schema()), map[float64]bool{}
	err := pass.Scan(func(_ *engine.Block, row schemas.Row, m *engine.Meta) {
		if session, ok := visitors.Session(row); ok && !visitors.Guest(row) && selected(row, m) {
			found[session] = true
		}
	})
	return slices.Sorted(maps.Keys(found)), err
}

// removeWithSessions is like RemoveRows, but also removes the guest events in the sessions of the
// selected customers. A backup may hold sessions that the node lacked at the time of an erasure.
func (pass *RowPass) removeWithSessions(gone Predicate) (int, error) {
	sessions, err := pass.SessionsOf(gone)
	if err != nil {
		return 0, err
	}
	visitors := forget.VisitorsOf(pass.Schema())
	return pass.RemoveRows(func(row schemas.Row, m *engine.Meta) bool {
		return gone(row, m) || visitors.Has(row, sessions)
	})
}
