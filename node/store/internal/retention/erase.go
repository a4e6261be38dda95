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

// The erasure of a row owner (a customer) has three steps:
//
//   - OrderErasure stores a durable tombstone, which blocks all new rows of the owner.
//   - hideOrdered takes the owner's stored rows out of use.
//   - destroyOrdered removes those rows and their encryption keys. It then relaxes the tombstone,
//     so that rows from after the erasure are accepted.
//
// The last two steps are idempotent, and OpenTables repeats them while an erasure is unfinished.

// OrderErasure starts an erasure by storing the tombstones for a row owner and the owner's
// sessions and records. The argument must be a result of FindOwner.
func (n Node) OrderErasure(o *Owned) error {
	if o.who == nil {
		return errors.New("the row owner was not returned by FindOwner")
	}
	return n.Policy.OrderErasure(o.covered, o.latest)
}

// TombstoneOf returns the current tombstone of a row owner, or nil if there is none.
func (n Node) TombstoneOf(o *Owned) *Tombstone { return n.tombstoneOf(o.who) }

// FinishErasures hides and destroys the rows of unfinished erasures.
func (n Node) FinishErasures(ctx context.Context, orders forget.Tombstones) error {
	orders, err := n.orderLinks(ctx, orders)
	// Hide the rows first, then destroy them. An error from hiding is not reported, because
	// destroying the rows either succeeds anyway or reports the cause itself.
	hidden := n.hideOrdered(ctx, orders) == nil
	if err == nil {
		err = n.destroyOrdered(ctx, orders, hidden)
	}
	if err != nil {
		return fmt.Errorf("the erasure is recorded but not finished; the node retries at startup and "+
			"every hour: %w", err)
	}
	return nil
}

// Sweep destroys, in every table, the rows of the sessions and records that an import or a post has
// linked to an erased customer. That call stores the tombstones before it destroys any row, may be
// interrupted, and reaches only its own table.
func (n Node) Sweep(ctx context.Context, unswept forget.Tombstones) error {
	err := n.passOwned(ctx, func(pass *table.RowPass) error { return pass.DestroyUnswept(unswept) })
	if err != nil {
		return fmt.Errorf("destroy the rows in erased customers' sessions and orders: %w", err)
	}
	return n.Policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Finish(unswept) })
}

func (n Node) hideOrdered(ctx context.Context, orders forget.Tombstones) error {
	return n.withOrdered(ctx, orders,
		func(pass *table.RowPass, ordered table.Predicate) error {
			return pass.HideOnly(table.HiddenErased, ordered)
		})
}

// destroyOrdered destroys the rows that the given erasures apply to, and marks the erasures as
// finished. It rotates a table's encryption keys even if no row matches, because matching rows may
// have been stored earlier and then overwritten.
//
// Set the `hidden` argument if hideOrdered has already marked all matching rows as erased. Only the
// marked rows are then examined.
func (n Node) destroyOrdered(ctx context.Context, orders forget.Tombstones, hidden bool) error {
	err := n.withOrdered(ctx, orders, func(pass *table.RowPass, ordered table.Predicate) error {
		_, err := pass.DestroyRows(func(row schemas.Row, m *engine.Meta) bool {
			marked := m.Hidden&table.HiddenErased != 0
			return (!hidden || marked || table.IsPrediction(m)) && ordered(row, m)
		})
		return err
	})
	if err != nil {
		return err
	}
	return n.Policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Finish(orders) })
}

// withOrdered calls f for each table that can be searched. It passes f a predicate that matches
// the rows of the customers named in the erasure orders.
func (n Node) withOrdered(
	ctx context.Context, orders forget.Tombstones, f func(*table.RowPass, table.Predicate) error,
) error {
	return n.passOwned(ctx, func(pass *table.RowPass) error {
		pass.WholeOwners = true
		return f(pass, table.ErasedBy(pass.Schema(), orders))
	})
}

// passOwned calls f for each table with an owner or session column. It continues after an error.
func (n Node) passOwned(ctx context.Context, f func(*table.RowPass) error) error {
	tables, failed := n.open()
	for _, t := range tables {
		if !isSearchable(t.Schema()) {
			continue
		}
		if err := t.Pass(ctx, f); err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Schema().Name, err))
		}
	}
	return failed
}

// ErrNotErased means that an id has no tombstone.
var ErrNotErased = errors.New("this id was not erased on this node")

// Lift relaxes the tombstone of an erased customer, so that the customer's new rows are accepted
// even if they have no timestamp. If the `earlier` argument is true, rows dated before the erasure
// are accepted too.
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

// BlockEarlierRows stores a tombstone for everyone, which covers the times of all readable rows.
func (n Node) BlockEarlierRows(ctx context.Context) error {
	now, latest := n.Policy.Now().Unix(), int64(0)
	tables, _ := n.open() // damage must not prevent the erasure
	for _, t := range tables {
		_ = t.Pass(context.WithoutCancel(ctx), func(pass *table.RowPass) error {
			times := forget.TimesOf(pass.Schema())
			return pass.Scan(func(_ *engine.Block, row schemas.Row, m *engine.Meta) {
				latest = max(latest, times.Latest(row, m.Arrived, now))
			})
		})
	}
	return n.Policy.BlockEveryone(latest)
}
