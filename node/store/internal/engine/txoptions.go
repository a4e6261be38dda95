package engine

import (
	"errors"

	"choir.example/internal/data/schemas"
)

// Destroy makes the commit cryptographically erase all data that has been removed from the table,
// by this or any earlier transaction: the directory is re-encrypted with a new wrapping key, and
// the old key is overwritten. The commit invalidates snapshots. Destroy implies UseReserve.
func (tx *Tx) Destroy() { tx.destroys, tx.usesReserve = true, true }

// Destroys reports whether Destroy was called.
func (tx *Tx) Destroys() bool { return tx.destroys }

// SetErasure sets whether the transaction counts as an erasure. If it does, its commit makes
// Snapshot.Erased return true for all earlier snapshots. Erasing a customer and deleting an import
// count as erasures, but removing expired rows does not.
func (tx *Tx) SetErasure(erases bool) { tx.erases = erases }

// MarkRepair marks the transaction as a repair. Its commit invalidates all snapshots and removes
// the journal, whose pages may be damaged.
func (tx *Tx) MarkRepair() { tx.repairs, tx.endsJournal = true, true }

// Repairs reports whether MarkRepair was called.
func (tx *Tx) Repairs() bool { return tx.repairs }

// UseReserve allows the transaction to write even if the disk is nearly full, by using the disk
// space that is normally kept free.
func (tx *Tx) UseReserve() { tx.usesReserve = true }

// HasRoom reports whether the transaction can write another FlushBytes without using the disk space
// that is normally kept free.
func (tx *Tx) HasRoom() bool { return tx.db.CheckSpace(tx.bytes+FlushBytes) == nil }

// AllowJournal allows a small commit to be written to the journal instead of the bbolt file. The
// argument is the number of rows that the transaction writes. The journal is not used if that
// number exceeds smallRows.
func (tx *Tx) AllowJournal(rows int) { tx.small = rows <= smallRows }

// OnPublish arranges to call f as soon as the commit is durable and visible, and before any later
// commit is visible. f may run in the goroutine of another writer. It must be quick, and must not
// write to the table.
func (tx *Tx) OnPublish(f func()) { tx.onPublish = f }

// dryRun holds the arguments of Tx.DryRun.
type dryRun struct{ from, to *schemas.Schema }

// DryRun makes Commit discard the transaction's changes.
//
// It can also simulate a change of schema. Pass the table's current schema as `from`, and the new
// schema as `to` (nil for no change). Tx.Base then reports the new schema, and Tx.Lock fails if the
// table's real schema has changed in the meantime.
func (tx *Tx) DryRun(from, to *schemas.Schema) error {
	tx.dry = &dryRun{from, to}
	return tx.assumeSchema()
}

// IsDryRun reports whether DryRun was called.
func (tx *Tx) IsDryRun() bool { return tx.dry != nil }

// assumeSchema makes a dry run behave as if its new schema had already been set, by replacing the
// schema in the transaction's base state. It does nothing unless Tx.DryRun was given a new schema.
func (tx *Tx) assumeSchema() error {
	if tx.dry == nil || tx.dry.to == nil {
		return nil
	}
	st := tx.base.state
	if st.Schema != tx.dry.from {
		return errors.New("the table's schema changed during this operation; try again")
	}
	tx.db.pins.Lock()
	defer tx.db.pins.Unlock()
	tx.base.state = &State{root: st.root, version: st.version, Revision: st.Revision,
		restores: st.restores, Schema: tx.dry.to, Shape: ShapeOf(tx.dry.to), Imports: st.Imports,
		Blocks: st.Blocks, values: st.values}
	return nil
}
