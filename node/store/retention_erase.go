package store

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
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
func (t *Tables) Erase(ctx context.Context, o *Owned) error {
	if o.Nobody {
		return t.eraseOwnerless(ctx)
	}
	if err := t.order(o); err != nil {
		return fmt.Errorf("nothing was erased: %w", err)
	}
	err := t.FinishErasures(ctx)
	o.Tombstone = t.tombstoneOf(o.who)
	return err
}

func (t *Tables) order(o *Owned) error {
	if o.who == nil {
		return errors.New("the owner does not come from FindOwner")
	}
	f := t.forgetting
	return f.changeTombstones(func(ts forget.Tombstones) forget.Tombstones {
		return ts.Order(o.who, f.now().Unix(), o.latest, f.box.NewKey())
	})
}

// FinishErasures hides and destroys the rows of all unfinished erasures.
func (t *Tables) FinishErasures(ctx context.Context) error {
	orders := t.forgetting.tombstones().Orders()
	if len(orders) == 0 {
		return nil
	}
	t.mu.Lock() // a restore under way may bring further tables
	defer t.mu.Unlock()
	hidden := t.hideOrdered(ctx, orders) == nil // if not, destroying may succeed, or names the cause
	if err := t.destroyOrdered(ctx, orders, hidden); err != nil {
		return fmt.Errorf("the erasure is ordered but not finished; the node tries again at its "+
			"start and every hour: %w", err)
	}
	return nil
}

func (t *Tables) hideOrdered(ctx context.Context, orders forget.Tombstones) error {
	return t.withOrdered(ctx, orders,
		func(v *sieve, ordered choice) error { return v.hideOnly(hiddenErased, ordered) })
}

// destroyOrdered renews the keys of a table without such rows, too: it may have had some that were
// replaced. hidden says that all rows of the orders are hidden, so the others need no test.
func (t *Tables) destroyOrdered(ctx context.Context, orders forget.Tombstones, hidden bool) error {
	err := t.withOrdered(ctx, orders, func(v *sieve, ordered choice) error {
		_, err := v.destroyAll(func(row schemas.Row, m *Meta) bool {
			return (!hidden || m.Hidden&hiddenErased != 0) && ordered(row, m)
		})
		return err
	})
	if err != nil {
		return err
	}
	return t.forgetting.changeTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Finish(orders) })
}

// withOrdered calls f for each table with an owner column, with the rows of some orders.
func (t *Tables) withOrdered(
	ctx context.Context, orders forget.Tombstones, f func(*sieve, choice) error,
) error {
	return t.siftOwned(ctx, func(v *sieve) error {
		v.whole = true
		return f(v, erasedBy(v.schema, orders))
	})
}

// siftOwned calls f for each table with an owner column, also after one has failed.
func (t *Tables) siftOwned(ctx context.Context, f func(*sieve) error) error {
	tables, failed := t.All()
	for _, s := range tables {
		if len(forget.OwnersOf(s.Schema())) == 0 {
			continue
		}
		if err := s.sift(ctx, f); err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", s.Schema().Name, err))
		}
	}
	return failed
}

// ErrNotErased says that an id has no tombstone.
var ErrNotErased = errors.New("this id was not erased on this node")

// Lift lets new rows of an erased owner in that have no time. With earlier, it lets all rows in.
func (t *Tables) Lift(id string, earlier bool) (*Tombstone, error) {
	who, err := forget.Named(id)
	if err != nil {
		return nil, err
	}
	switch stone := t.tombstoneOf(who); {
	case stone == nil:
		return nil, ErrNotErased
	case stone.Unfinished:
		return nil, errors.New("the erasure is not finished; run choir data erase again to see why")
	}
	to := forget.Dated
	if earlier {
		to = forget.Lifted
	}
	err = t.forgetting.changeTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Lift(who, to) })
	return t.tombstoneOf(who), err
}

func (t *Tables) eraseOwnerless(ctx context.Context) error {
	t.mu.Lock() // a restore under way may bring further tables
	defer t.mu.Unlock()
	return t.siftOwned(ctx, func(v *sieve) error {
		owners := forget.OwnersOf(v.schema)
		_, err := v.destroyAll(func(row schemas.Row, _ *Meta) bool { return owners.Lacks(row) })
		return err
	})
}
