package engine

import (
	"errors"

	"choir.example/internal/data/schemas"
)

// Destroy makes the commit cryptographically erase all data that the table no longer has, whichever
// transaction removed it: the directory gets a new wrapping key, and the old one is overwritten.
// Snapshots end. It implies UseReserve.
func (tx *Tx) Destroy() { tx.destroys, tx.usesReserve = true, true }

// Destroys reports whether Destroy was called.
func (tx *Tx) Destroys() bool { return tx.destroys }

// SetErasure says whether destroyed or hidden rows count for Snapshot.Erased. Expired ones do not.
func (tx *Tx) SetErasure(erases bool) { tx.erases = erases }

// MarkRepair makes the commit end all snapshots, and the journal, whose pages may be damaged.
func (tx *Tx) MarkRepair() { tx.repairs, tx.endsJournal = true, true }

// Repairs reports whether MarkRepair was called.
func (tx *Tx) Repairs() bool { return tx.repairs }

// UseReserve lets the transaction write into the reserved disk space.
func (tx *Tx) UseReserve() { tx.usesReserve = true }

// HasRoom reports whether the disk has room for further writes outside the reserve.
func (tx *Tx) HasRoom() bool { return tx.db.CheckSpace(tx.bytes+FlushBytes) == nil }

// AllowJournal lets the commit go to the journal if the number of written rows is small.
func (tx *Tx) AllowJournal(rows int) { tx.small = rows <= smallRows }

// dryRun has the arguments of Tx.DryRun.
type dryRun struct{ from, to *schemas.Schema }

// DryRun makes Commit discard the transaction. If to is not nil, Base appears to have that schema
// in place of from, and Lock fails if the table no longer has from.
func (tx *Tx) DryRun(from, to *schemas.Schema) error {
	tx.dry = &dryRun{from, to}
	return tx.assumeSchema()
}

// IsDryRun reports whether DryRun was called.
func (tx *Tx) IsDryRun() bool { return tx.dry != nil }

// assumeSchema gives the base of a dry run the schema that the table would have.
func (tx *Tx) assumeSchema() error {
	if tx.dry == nil || tx.dry.to == nil {
		return nil
	}
	st := tx.base.state
	if st.Schema != tx.dry.from {
		return errors.New("the table's schema has changed in the meantime; try again")
	}
	tx.db.pins.Lock()
	defer tx.db.pins.Unlock()
	tx.base.state = &State{root: st.root, version: st.version, Revision: st.Revision,
		restores: st.restores, Schema: tx.dry.to, Shape: ShapeOf(tx.dry.to), Imports: st.Imports,
		Blocks: st.Blocks, values: st.values}
	return nil
}
