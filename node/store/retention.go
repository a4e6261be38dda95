package store

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/retention"
)

// node returns the current tables for package retention.
func (t *Tables) node() retention.Node {
	n := retention.Node{Policy: t.policy}
	for _, s := range t.tables() {
		n.Tables = append(n.Tables, retention.NamedTable{Name: s.name(), Table: s.table(),
			Err: s.err})
	}
	return n
}

// FindOwner searches all tables for the rows of an id, hidden ones too. It returns their values
// only if asked to. The result names what it could not search, damage included.
func (t *Tables) FindOwner(ctx context.Context, id string, values bool) (*Owned, error) {
	return t.node().FindOwner(ctx, id, values)
}

// FindOwnerless counts the rows that lack an owner, in the tables that have an owner column. Erase
// destroys them.
func (t *Tables) FindOwnerless(ctx context.Context) (*Owned, error) {
	return t.node().FindOwnerless(ctx)
}

// Erase destroys the rows of an owner whom FindOwner has found, in all tables with an owner column,
// and leaves a tombstone. No older copy of the tables' files opens them with the remaining keys. It
// sets o.Tombstone; if that is unfinished, FinishErasures or the next OpenTables goes on. Models
// that were trained on the rows do not change.
//
// For the result of FindOwnerless it destroys those rows, and leaves no tombstone.
func (t *Tables) Erase(ctx context.Context, o *Owned) error {
	if o.Nobody {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.node().EraseOwnerless(ctx)
	}
	if err := t.node().OrderErasure(o); err != nil {
		return fmt.Errorf("nothing was erased: %w", err)
	}
	err := t.FinishErasures(ctx)
	o.Tombstone = t.node().TombstoneOf(o)
	return err
}

// Erasing reports whether an erasure is unfinished.
func (t *Tables) Erasing() bool { return len(t.policy.Tombstones().Orders()) > 0 }

// FinishErasures hides and destroys the rows of all unfinished erasures.
func (t *Tables) FinishErasures(ctx context.Context) error {
	orders := t.policy.Tombstones().Orders()
	if len(orders) == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node().FinishErasures(ctx, orders)
}

// Lift lets new rows of an erased owner in that have no time. With earlier, it lets all rows in.
func (t *Tables) Lift(id string, earlier bool) (*Tombstone, error) {
	return t.node().Lift(id, earlier)
}

// LostTombstones returns an error if neither the file of tombstones nor its spare is sound. Any new
// row may then be an erased customer's, so the tables take none, and make no backup.
func (t *Tables) LostTombstones() error { return t.policy.LostTombstones() }

// Suspend hides the rows of exactly these owners in all tables, and those that arrive later. Rows
// that an earlier call hid come back if their owner is not named. Nothing is lost. The tables
// remember the owners only while they are open, so call it after OpenTables, too.
func (t *Tables) Suspend(ctx context.Context, ids []string) error {
	return t.suspend(ctx, ids, false)
}

// SuspendAlso is Suspend for a caller that may not know all owners: no suspended row comes back.
func (t *Tables) SuspendAlso(ctx context.Context, ids []string) error {
	return t.suspend(ctx, ids, true)
}

func (t *Tables) suspend(ctx context.Context, ids []string, keep bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node().Suspend(ctx, ids, keep)
}

// Suspended returns a test for the rows of a schema whose owners Tables.Suspend hides now.
func (s *Store) Suspended(schema *schemas.Schema) func(schemas.Row) bool {
	return s.table.Suspended(schema)
}

// SetKeep sets the clocks, and keeps rows that are too old out of imports. Expire removes stored
// ones.
func (t *Tables) SetKeep(k Keep) error { return t.policy.SetKeep(k) }

// Expire hides the rows that are older than Keep allows, and shows those again that are not. It
// destroys hidden rows, with their keys, as far as the sweep allows. It goes on after a table has
// failed. docs/how-to/retention.md says what needs confirmation.
func (t *Tables) Expire(ctx context.Context, how Sweep) ([]Expiry, error) {
	t.sweeping.Lock()
	defer t.sweeping.Unlock()
	last, _ := t.Expiries()
	all, err := t.node().Expire(ctx, how, last,
		func(name string) bool { return t.named(name) != nil })
	t.swept.Store(&all)
	return slices.Clone(all), err
}

// Expiries returns the result of the last sweep. ok is false before the first.
func (t *Tables) Expiries() (all []Expiry, ok bool) {
	if last := t.swept.Load(); last != nil {
		return slices.Clone(*last), true
	}
	return nil, false
}
