package store

import (
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// hideOwners sets a bit of Meta.Hidden in the rows of some owners, and clears it in all others.
func (t *Store) hideOwners(ctx context.Context, bit uint8, owners forget.Tombstones) error {
	return t.Pass(ctx, func(pass *RowPass) error {
		if len(owners) == 0 && !slices.ContainsFunc(pass.Blocks(), (*engine.Block).HasHidden) {
			return nil
		}
		pass.WholeOwners = true
		return pass.HideOnly(bit, t.orStillSuspended(bit, ErasedBy(pass.Schema(), owners)))
	})
}

// orStillSuspended adds to a choice the rows that must stay suspended after Tables.SuspendAlso.
func (t *Store) orStillSuspended(bit uint8, hidden Predicate) Predicate {
	if !t.policy.keepSuspended.Load() {
		return hidden
	}
	return func(row schemas.Row, m *engine.Meta) bool {
		return m.Hidden&bit&HiddenSuspended != 0 || hidden(row, m)
	}
}

// Suspended returns a test for the rows of a schema whose owners Tables.Suspend hides now.
func (t *Store) Suspended(schema *schemas.Schema) func(schemas.Row) bool {
	if owners := *t.policy.suspended.Load(); len(owners) > 0 {
		suspended := ErasedBy(schema, owners)
		return func(row schemas.Row) bool { return suspended(row, &engine.Meta{}) }
	}
	return func(schemas.Row) bool { return false }
}

// hideSuspended runs before a transaction commits, under the edit lock. It hides the new rows of
// suspended owners, and shows those that were suspended only when their backup was made.
func (tx *change) hideSuspended() error {
	owners := *tx.s.policy.suspended.Load()
	if len(owners) == 0 && !tx.restore || tx.Schema() == nil {
		return nil
	}
	suspended := tx.s.orStillSuspended(HiddenSuspended, ErasedBy(tx.Schema(), owners))
	own := slices.DeleteFunc(tx.Blocks(), func(b *engine.Block) bool {
		return !tx.Wrote(b) || len(owners) == 0 && !b.HasHidden()
	})
	pass := &RowPass{change: tx, ctx: context.Background()}
	err := pass.EachBlock(own, func(_ *engine.Block, rows *engine.Rows) error {
		if !setHidden(rows, HiddenSuspended, suspended) {
			return nil
		}
		return tx.Hide(rows)
	})
	return errors.Join(err, pass.unread)
}

// HideErasedAndSuspended hides the rows of a table that was closed while owners were suspended or erased.
func (t *Store) HideErasedAndSuspended(ctx context.Context) (err error) {
	if t.Schema() == nil || len(forget.OwnersOf(t.Schema())) == 0 {
		return nil
	}
	for bit, owners := range map[uint8]forget.Tombstones{
		HiddenSuspended: *t.policy.suspended.Load(),
		HiddenErased:    t.policy.Tombstones().Orders(),
	} {
		if len(owners) > 0 {
			err = errors.Join(err, t.hideOwners(ctx, bit, owners))
		}
	}
	return err
}
