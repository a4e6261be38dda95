package table

import (
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// Suspend replaces the set of owners whose rows are hidden as suspended. If `keep` is true, the
// rows of previously suspended owners also stay hidden. The change applies to new rows immediately;
// call Table.ApplySuspensions to update the stored rows.
func (p *Policy) Suspend(who forget.Person, keep bool) {
	owners, key := forget.Tombstones{}, p.box.NewKey()
	if len(who) > 0 {
		owners = owners.Order(who, 0, 0, key)
	}
	p.keepSuspended.Store(keep)
	p.suspended.Store(&owners)
}

// IsSuspended reports whether an owner is suspended.
func (p *Policy) IsSuspended(who forget.Person) bool {
	_, suspended := p.suspended.Load().Find(who)
	return suspended
}

// ApplySuspensions hides the stored rows of suspended owners, and unhides the rows of owners who
// are no longer suspended.
func (t *Table) ApplySuspensions(ctx context.Context) error {
	return t.hideOwners(ctx, HiddenSuspended, *t.policy.suspended.Load())
}

// hideOwners hides the rows of the given owners by setting the given bit in their Meta.Hidden
// field. It clears that bit in all other rows.
func (t *Table) hideOwners(ctx context.Context, bit uint8, owners forget.Tombstones) error {
	return t.Pass(ctx, func(pass *RowPass) error {
		if len(owners) == 0 && !slices.ContainsFunc(pass.Blocks(), (*engine.Block).HasHidden) {
			return nil
		}
		pass.WholeOwners = true
		return pass.HideOnly(bit, t.orStillSuspended(bit, ErasedBy(pass.Schema(), owners)))
	})
}

// orStillSuspended returns a predicate that selects the rows to hide. Normally it returns `hidden`
// unchanged. If the last call of Policy.Suspend asked to keep earlier suspensions, the result also
// selects the rows that are already hidden because of a suspension.
func (t *Table) orStillSuspended(bit uint8, hidden Predicate) Predicate {
	if !t.policy.keepSuspended.Load() {
		return hidden
	}
	return func(row schemas.Row, m *engine.Meta) bool {
		return m.Hidden&bit&HiddenSuspended != 0 || hidden(row, m)
	}
}

// Suspended returns a function that reports whether a row of the given schema belongs to an owner
// who is currently suspended by store.Tables.Suspend.
func (t *Table) Suspended(schema *schemas.Schema) func(schemas.Row) bool {
	if owners := *t.policy.suspended.Load(); len(owners) > 0 {
		suspended := ErasedBy(schema, owners)
		return func(row schemas.Row) bool { return suspended(row, &engine.Meta{}) }
	}
	return func(schemas.Row) bool { return false }
}

// hideSuspended hides the transaction's new rows if their owners are suspended. When a backup is
// restored, it also unhides rows whose suspension has ended since the backup was made. It runs
// before the transaction commits, while the edit lock is held.
func (tx *Tx) hideSuspended() error {
	owners := *tx.table.policy.suspended.Load()
	if len(owners) == 0 && !tx.restore || tx.Schema() == nil {
		return nil
	}
	suspended := tx.table.orStillSuspended(HiddenSuspended, ErasedBy(tx.Schema(), owners))
	own := slices.DeleteFunc(tx.Blocks(), func(b *engine.Block) bool {
		return !tx.Wrote(b) || len(owners) == 0 && !b.HasHidden()
	})
	pass := tx.NewPass(context.Background())
	err := pass.EachBlock(own, func(_ *engine.Block, rows *engine.Rows) error {
		if !setHidden(rows, HiddenSuspended, suspended) {
			return nil
		}
		return tx.Hide(rows)
	})
	return errors.Join(err, pass.unread)
}

// HideErasedAndSuspended hides the rows of owners who were suspended or erased while the table was
// closed.
func (t *Table) HideErasedAndSuspended(ctx context.Context) (err error) {
	if t.Schema() == nil || !forget.VisitorsOf(t.Schema()).Searchable() {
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
