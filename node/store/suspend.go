package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/forget"
)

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
	owners, key := forget.Tombstones{}, t.forgetting.box.NewKey()
	for _, id := range ids {
		who, err := forget.Named(id)
		if err != nil {
			return err
		}
		owners = owners.Order(who, 0, 0, key)
	}
	t.mu.Lock() // a restore under way may bring further tables
	defer t.mu.Unlock()
	t.forgetting.keepSuspended.Store(keep)
	t.forgetting.suspended.Store(&owners)
	tables, _ := t.All() // nothing uses a table that could not be opened
	var failed error
	for _, s := range tables {
		err := s.hideOwners(ctx, hiddenSuspended, owners)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", s.Schema().Name, err))
		}
	}
	return failed
}

// hideOwners sets a bit of Meta.Hidden in the rows of some owners, and clears it in all others.
func (s *Store) hideOwners(ctx context.Context, bit uint8, owners forget.Tombstones) error {
	return s.sift(ctx, func(v *sieve) error {
		if len(owners) == 0 && !slices.ContainsFunc(v.blocks(), (*block).hasHidden) {
			return nil
		}
		v.whole = true
		return v.hideOnly(bit, s.withKept(bit, erasedBy(v.schema, owners)))
	})
}

// withKept adds to a choice the rows that must stay suspended after Tables.SuspendAlso.
func (s *Store) withKept(bit uint8, hidden choice) choice {
	if !s.forgetting.keepSuspended.Load() {
		return hidden
	}
	return func(row schemas.Row, m *Meta) bool {
		return m.Hidden&bit&hiddenSuspended != 0 || hidden(row, m)
	}
}

// Suspended returns a test for the rows of a schema whose owners Tables.Suspend hides now.
func (s *Store) Suspended(schema *schemas.Schema) func(schemas.Row) bool {
	if owners := *s.forgetting.suspended.Load(); len(owners) > 0 {
		suspended := erasedBy(schema, owners)
		return func(row schemas.Row) bool { return suspended(row, &Meta{}) }
	}
	return func(schemas.Row) bool { return false }
}

func (b *block) hasHidden() bool { return b.hidden > 0 }

// hideSuspended runs before a change commits, under the edit lock. It hides the new rows of
// suspended owners, and shows those that were suspended only when their backup was made.
func (c *change) hideSuspended() error {
	owners := *c.s.forgetting.suspended.Load()
	if len(owners) == 0 && !c.restore || c.schema == nil {
		return nil
	}
	suspended := c.s.withKept(hiddenSuspended, erasedBy(c.schema, owners))
	own := slices.DeleteFunc(c.blocks(), func(b *block) bool {
		return !c.staged[b.body.id] || len(owners) == 0 && !b.hasHidden()
	})
	v := &sieve{change: c, ctx: context.Background()}
	err := v.each(own, func(_ *block, rows *Batch) error {
		if !mark(rows, hiddenSuspended, suspended) {
			return nil
		}
		return c.hide(rows)
	})
	return errors.Join(err, v.unread)
}
