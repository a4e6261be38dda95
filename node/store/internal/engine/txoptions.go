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

// SetErasure sets whether the rows that the transaction destroys or hides count as an erasure for
// Snapshot.Erased. Expiry does not count as an erasure.
func (tx *Tx) SetErasure(erases bool) { tx.erases = erases }

// MarkRepair marks the transaction as a repair. Its commit invalidates all snapshots and removes
// the journal, whose pages may be damaged.
func (tx *Tx) MarkRepair() { tx.repairs, tx.endsJournal = true, true }

// Repairs reports whether MarkRepair was called.
func (tx *Tx) Repairs() bool { return tx.repairs }

// UseReserve allows the transaction to use the reserved disk space.
func (tx *Tx) UseReserve() { tx.usesReserve = true }

// HasRoom reports whether there is enough disk space for more writes without using the reserve.
func (tx *Tx) HasRoom() bool { return tx.db.CheckSpace(tx.bytes+FlushBytes) == nil }

// AllowJournal allows the commit to use the journal, provided that the given number of written rows
// is at most smallRows.
func (tx *Tx) AllowJournal(rows int) { tx.small = rows <= smallRows }

// dryRun holds the arguments of Tx.DryRun.
type dryRun struct{ from, to *schemas.Schema }

// DryRun makes Commit discard the transaction's changes.
//
// It can also simulate a change of schema. The first argument is the table's current schema, and
// the second is the new schema, or nil for no change. With a new schema, Base reports that schema,
// and Lock fails if the table's actual schema has changed in the meantime.
func (tx *Tx) DryRun(from, to *schemas.Schema) error {
	tx.dry = &dryRun{from, to}
	return tx.assumeSchema()
}

// IsDryRun reports whether DryRun was called.
func (tx *Tx) IsDryRun() bool { return tx.dry != nil }

// assumeSchema substitutes the dry run's schema into the base state.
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
