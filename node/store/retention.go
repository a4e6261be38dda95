package store

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/retention"
)

// node returns the current tables in the form that package retention uses.
func (t *Tables) node() retention.Node {
	n := retention.Node{Policy: t.policy}
	for _, s := range t.tables() {
		n.Tables = append(n.Tables, retention.NamedTable{Name: s.name(), Table: s.table(),
			Err: s.err})
	}
	return n
}

// FindOwner searches all tables for the rows of the customer with the given id, including hidden
// rows and the rows without a customer in the customer's sessions and records. The id "session:ID"
// finds the guest events of one session.
// The result includes the rows' contents only if `values` is true. The result also
// lists data that could not be searched, such as damaged rows.
func (t *Tables) FindOwner(ctx context.Context, id string, values bool) (*Owned, error) {
	return t.node().FindOwner(ctx, id, values)
}

// Erase destroys the rows of an owner found by FindOwner, in all tables that have an owner column,
// and records a tombstone. Afterwards, the node's remaining encryption keys cannot decrypt these
// rows, even in an older copy of the tables' files. Erase sets o.Tombstone. If the erasure is
// unfinished, FinishErasures or the next OpenTables resumes it. Models that were trained on the
// rows do not change.
func (t *Tables) Erase(ctx context.Context, o *Owned) error {
	if err := t.node().OrderErasure(o); err != nil {
		return fmt.Errorf("nothing was erased: %w", err)
	}
	err := t.FinishErasures(ctx)
	o.Tombstone = t.node().TombstoneOf(o)
	return err
}

// BlockEarlierRows records a tombstone that applies to all rows, whoever owns them. It is meant for
// a device whose tables are about to be dropped, and destroys nothing.
func (t *Tables) BlockEarlierRows(ctx context.Context) error {
	return t.node().BlockEarlierRows(ctx)
}

// Erasing reports whether any erasure is unfinished.
func (t *Tables) Erasing() bool { return len(t.policy.Tombstones().Orders()) > 0 }

// HasErased reports whether anyone may ever have been erased on this node.
func (t *Tables) HasErased() bool {
	return len(t.policy.Tombstones()) > 0 || t.LostTombstones() != nil
}

// FinishErasures hides and destroys the rows of all unfinished erasures. It leaves late erasures to
// EraseLate, whose caller also deletes their cached predictions.
func (t *Tables) FinishErasures(ctx context.Context) error {
	orders := t.policy.Tombstones().Orders()
	if len(orders) == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node().FinishErasures(ctx, orders)
}

// Late describes the unfinished erasures of sessions and records that were linked to an erased
// customer later. See [choir.example/node/store/internal/retention.Late].
type Late = retention.Late

// Linked returns a channel that receives a value when FindLate may have a new result.
func (t *Tables) Linked() <-chan struct{} { return t.policy.Linked() }

// FindLate returns the unfinished late erasures, or nil if there are none.
func (t *Tables) FindLate() *Late { return t.node().FindLate() }

// EraseLate destroys the remaining rows of late erasures. If l.Destroyed is true, the caller must
// have destroyed all data that was derived from rows, and store none until EraseLate returns. If
// EraseLate destroys further rows, FindLate reports that afterwards.
func (t *Tables) EraseLate(ctx context.Context, l *Late) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node().EraseLate(ctx, l)
}

// sweepLinked destroys the remaining rows of late erasures. Call it only while no prediction is
// cached, because FindLate no longer returns them afterwards.
func (t *Tables) sweepLinked(ctx context.Context) error {
	unswept := t.policy.Tombstones().Unswept()
	if len(unswept) == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node().Sweep(ctx, unswept)
}

// Lift relaxes the tombstone of an erased customer, so that the customer's rows are accepted again
// if they have no timestamp. If `earlier` is true, all of the customer's rows are accepted,
// including those dated before the erasure.
func (t *Tables) Lift(id string, earlier bool) (*Tombstone, error) {
	return t.node().Lift(id, earlier)
}

// LostTombstones returns an error if both the tombstone file and its spare copy are damaged. Any
// new row could then belong to an erased customer, so the tables reject new rows and cannot be
// backed up.
func (t *Tables) LostTombstones() error { return t.policy.LostTombstones() }

// Suspend hides the rows of the given owners in all tables, including rows that arrive later,
// without destroying anything. The list replaces that of any earlier call, so the rows of owners
// that are no longer listed become visible again. The list is not persisted, so call Suspend again
// after OpenTables.
func (t *Tables) Suspend(ctx context.Context, ids []string) error {
	return t.suspend(ctx, ids, false)
}

// SuspendAlso is like Suspend but never makes suspended rows visible again. Use it when the list of
// owners may be incomplete.
func (t *Tables) SuspendAlso(ctx context.Context, ids []string) error {
	return t.suspend(ctx, ids, true)
}

func (t *Tables) suspend(ctx context.Context, ids []string, keep bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node().Suspend(ctx, ids, keep)
}

// Suspended returns a function that reports whether a row with the given schema belongs to an owner
// who is currently suspended; see Tables.Suspend.
func (s *Store) Suspended(schema *schemas.Schema) func(schemas.Row) bool {
	return s.table.Suspended(schema)
}

// SetKeep sets the retention periods and the clocks that measure them. Later imports skip rows that
// have already expired. Use Expire to remove stored rows.
func (t *Tables) SetKeep(k Keep) error { return t.policy.SetKeep(k) }

// Expire hides the rows that are older than their retention period (see Keep). It unhides rows that
// are no longer expired. If the options in `how` allow it, Expire then destroys hidden rows and
// their encryption keys. If one table fails, Expire continues with the other tables. See
// docs/reference/erasure.md for the cases that a user must confirm.
func (t *Tables) Expire(ctx context.Context, how Sweep) ([]Expiry, error) {
	t.sweeping.Lock()
	defer t.sweeping.Unlock()
	last, _ := t.Expiries()
	all, err := t.node().Expire(ctx, how, last,
		func(name string) bool { return t.named(name) != nil })
	t.swept.Store(&all)
	return slices.Clone(all), err
}

// Expiries returns the result of the last call to Expire. ok is false if Expire has not been
// called.
func (t *Tables) Expiries() (all []Expiry, ok bool) {
	if last := t.swept.Load(); last != nil {
		return slices.Clone(*last), true
	}
	return nil, false
}
