package retention

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// sessionsOf returns the sessions in which the given customers have events, in any table that can
// be opened. After an error, the result holds the sessions that could be found.
func (n Node) sessionsOf(ctx context.Context, who forget.Person) (forget.Person, error) {
	if len(who) == 0 {
		return nil, nil
	}
	return n.sessionsWhere(ctx, func(s *schemas.Schema) table.Predicate {
		visitors := forget.VisitorsOf(s)
		return func(row schemas.Row, _ *engine.Meta) bool { return visitors.Has(row, who) }
	})
}

func (n Node) sessionsWhere(
	ctx context.Context, selects func(*schemas.Schema) table.Predicate,
) (all forget.Person, failed error) {
	tables, _ := n.open()
	for _, t := range tables {
		if schemas.SessionColumn(t.Schema()) == nil {
			continue
		}
		err := t.Pass(ctx, func(pass *table.RowPass) error {
			sessions, err := pass.SessionsOf(selects(pass.Schema()))
			all = all.With(sessions)
			return err
		})
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Schema().Name, err))
		}
	}
	return all, failed
}

// orderMissedSessions extends unfinished erasures to the sessions that FindOwner did not see,
// because they began after the search or their table was damaged. It returns all unfinished
// erasures. Call it before the customers' rows are destroyed, because only those rows link a
// customer to a session.
func (n Node) orderMissedSessions(
	ctx context.Context, orders forget.Tombstones,
) (forget.Tombstones, error) {
	// An unreadable block also stops the destruction of its rows, which reports the error.
	sessions, _ := n.sessionsWhere(ctx,
		func(s *schemas.Schema) table.Predicate { return table.ErasedBy(s, orders) })
	var missed forget.Person
	for _, session := range sessions {
		if _, ordered := orders.Find(forget.Person{session}); !ordered {
			missed = append(missed, session)
		}
	}
	if len(missed) == 0 {
		return orders, nil
	}
	err := n.Policy.OrderErasure(missed, 0)
	return n.Policy.Tombstones().Orders(), err
}
