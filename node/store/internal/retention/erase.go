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

// An erasure has three steps. The order is a durable tombstone, which keeps all new rows of the
// owner out. Hiding takes the stored rows out of use. Destroying removes them and their keys, and
// then relaxes the tombstone to earlier rows. The last two steps can be repeated, and OpenTables
// repeats them while there is an order.

// OrderErasure stores the tombstone for an owner whom FindOwner has found.
func (n Node) OrderErasure(o *Owned) error {
	if o.who == nil {
		return errors.New("the owner does not come from FindOwner")
	}
	return n.Policy.OrderErasure(o.who, o.latest)
}

// TombstoneOf returns the current tombstone of an owner, nil if there is none.
func (n Node) TombstoneOf(o *Owned) *Tombstone { return n.tombstoneOf(o.who) }

// FinishErasures hides and destroys the rows of unfinished erasures.
func (n Node) FinishErasures(ctx context.Context, orders forget.Tombstones) error {
	// if not, destroying may succeed, or names the cause
	hidden := n.hideOrdered(ctx, orders) == nil
	if err := n.destroyOrdered(ctx, orders, hidden); err != nil {
		return fmt.Errorf("the erasure is ordered but not finished; the node tries again at its "+
			"start and every hour: %w", err)
	}
	return nil
}

func (n Node) hideOrdered(ctx context.Context, orders forget.Tombstones) error {
	return n.withOrdered(ctx, orders,
		func(pass *table.RowPass, ordered table.Predicate) error {
			return pass.HideOnly(table.HiddenErased, ordered)
		})
}

// destroyOrdered renews the keys of a table without such rows, too: it may have had some that were
// replaced. hidden says that all rows of the orders are hidden, so the others need no test.
func (n Node) destroyOrdered(ctx context.Context, orders forget.Tombstones, hidden bool) error {
	err := n.withOrdered(ctx, orders, func(pass *table.RowPass, ordered table.Predicate) error {
		_, err := pass.DestroyRows(func(row schemas.Row, m *engine.Meta) bool {
			return (!hidden || m.Hidden&table.HiddenErased != 0) && ordered(row, m)
		})
		return err
	})
	if err != nil {
		return err
	}
	return n.Policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Finish(orders) })
}

// withOrdered calls f for each table with an owner column, with the rows of some orders.
func (n Node) withOrdered(
	ctx context.Context, orders forget.Tombstones, f func(*table.RowPass, table.Predicate) error,
) error {
	return n.passOwned(ctx, func(pass *table.RowPass) error {
		pass.WholeOwners = true
		return f(pass, table.ErasedBy(pass.Schema(), orders))
	})
}

// passOwned calls f for each table with an owner column, also after one has failed.
func (n Node) passOwned(ctx context.Context, f func(*table.RowPass) error) error {
	tables, failed := n.open()
	for _, t := range tables {
		if len(forget.OwnersOf(t.Schema())) == 0 {
			continue
		}
		if err := t.Pass(ctx, f); err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Schema().Name, err))
		}
	}
	return failed
}

// ErrNotErased says that an id has no tombstone.
var ErrNotErased = errors.New("this id was not erased on this node")

// Lift lets new rows of an erased owner in that have no time. With earlier, it lets all rows in.
func (n Node) Lift(id string, earlier bool) (*Tombstone, error) {
	who, err := forget.Named(id)
	if err != nil {
		return nil, err
	}
	switch stone := n.tombstoneOf(who); {
	case stone == nil:
		return nil, ErrNotErased
	case stone.Unfinished:
		return nil, errors.New("the erasure is not finished; run choir data erase again to see why")
	}
	to := forget.Dated
	if earlier {
		to = forget.Lifted
	}
	err = n.Policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Lift(who, to) })
	return n.tombstoneOf(who), err
}

// EraseOwnerless destroys the rows that lack an owner.
func (n Node) EraseOwnerless(ctx context.Context) error {
	return n.passOwned(ctx, func(pass *table.RowPass) error {
		owners := forget.OwnersOf(pass.Schema())
		_, err := pass.DestroyRows(
			func(row schemas.Row, _ *engine.Meta) bool { return owners.Lacks(row) })
		return err
	})
}
