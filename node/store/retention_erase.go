package store

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// An erasure has three steps. The order is a durable tombstone, which keeps all new rows of the
// owner out. Hiding takes the stored rows out of use. Destroying removes them and their keys, and
// then relaxes the tombstone to earlier rows. The last two steps can be repeated, and OpenTables
// repeats them while there is an order.

// Erase destroys the rows of an owner whom FindOwner has found, in all tables with an owner column,
// and leaves a tombstone. No older copy of the tables' files opens them with the remaining keys. It
// sets o.Tombstone; if that is unfinished, FinishErasures or the next OpenTables goes on. Models
// that were trained on the rows do not change.
//
// For the result of FindOwnerless it destroys those rows, and leaves no tombstone.
func (n *Tables) Erase(ctx context.Context, o *Owned) error {
	if o.Nobody {
		return n.eraseOwnerless(ctx)
	}
	if err := n.order(o); err != nil {
		return fmt.Errorf("nothing was erased: %w", err)
	}
	err := n.FinishErasures(ctx)
	o.Tombstone = n.tombstoneOf(o.who)
	return err
}

func (n *Tables) order(o *Owned) error {
	if o.who == nil {
		return errors.New("the owner does not come from FindOwner")
	}
	policy := n.policy
	return policy.UpdateTombstones(func(ts forget.Tombstones) forget.Tombstones {
		return ts.Order(o.who, policy.Now().Unix(), o.latest, policy.box.NewKey())
	})
}

// FinishErasures hides and destroys the rows of all unfinished erasures.
func (n *Tables) FinishErasures(ctx context.Context) error {
	orders := n.policy.Tombstones().Orders()
	if len(orders) == 0 {
		return nil
	}
	n.mu.Lock() // a restore under way may bring further tables
	defer n.mu.Unlock()
	hidden := n.hideOrdered(ctx, orders) == nil // if not, destroying may succeed, or names the cause
	if err := n.destroyOrdered(ctx, orders, hidden); err != nil {
		return fmt.Errorf("the erasure is ordered but not finished; the node tries again at its "+
			"start and every hour: %w", err)
	}
	return nil
}

func (n *Tables) hideOrdered(ctx context.Context, orders forget.Tombstones) error {
	return n.withOrdered(ctx, orders,
		func(pass *RowPass, ordered Predicate) error { return pass.HideOnly(HiddenErased, ordered) })
}

// destroyOrdered renews the keys of a table without such rows, too: it may have had some that were
// replaced. hidden says that all rows of the orders are hidden, so the others need no test.
func (n *Tables) destroyOrdered(ctx context.Context, orders forget.Tombstones, hidden bool) error {
	err := n.withOrdered(ctx, orders, func(pass *RowPass, ordered Predicate) error {
		_, err := pass.DestroyRows(func(row schemas.Row, m *engine.Meta) bool {
			return (!hidden || m.Hidden&HiddenErased != 0) && ordered(row, m)
		})
		return err
	})
	if err != nil {
		return err
	}
	return n.policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Finish(orders) })
}

// withOrdered calls f for each table with an owner column, with the rows of some orders.
func (n *Tables) withOrdered(
	ctx context.Context, orders forget.Tombstones, f func(*RowPass, Predicate) error,
) error {
	return n.passOwned(ctx, func(pass *RowPass) error {
		pass.WholeOwners = true
		return f(pass, ErasedBy(pass.Schema(), orders))
	})
}

// passOwned calls f for each table with an owner column, also after one has failed.
func (n *Tables) passOwned(ctx context.Context, f func(*RowPass) error) error {
	tables, failed := n.All()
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
func (n *Tables) Lift(id string, earlier bool) (*Tombstone, error) {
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
	err = n.policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Lift(who, to) })
	return n.tombstoneOf(who), err
}

func (n *Tables) eraseOwnerless(ctx context.Context) error {
	n.mu.Lock() // a restore under way may bring further tables
	defer n.mu.Unlock()
	return n.passOwned(ctx, func(pass *RowPass) error {
		owners := forget.OwnersOf(pass.Schema())
		_, err := pass.DestroyRows(func(row schemas.Row, _ *engine.Meta) bool { return owners.Lacks(row) })
		return err
	})
}
