package store

import (
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/forget"
)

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

// hideForgotten hides the rows of a table that was closed while owners were suspended or erased.
func (t *Tables) hideForgotten(ctx context.Context, s *Store) (err error) {
	if s.Schema() == nil || len(forget.OwnersOf(s.Schema())) == 0 {
		return nil
	}
	for bit, owners := range map[uint8]forget.Tombstones{
		hiddenSuspended: *t.forgetting.suspended.Load(),
		hiddenErased:    t.forgetting.tombstones().Orders(),
	} {
		if len(owners) > 0 {
			err = errors.Join(err, s.hideOwners(ctx, bit, owners))
		}
	}
	return err
}
