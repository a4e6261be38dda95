package table

import (
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// Erased and expired rows must not be stored again by a later import or restore. New rows therefore
// pass through a filter (forget.Gate), and every commit calls enforceTombstones.

// TombstonesValue is the key under which each table of a backup stores a copy of the node's
// tombstones.
const TombstonesValue = "tombstones"

// NewGate returns a filter for the transaction's new rows. The filter drops rows that are expired
// or blocked by a tombstone. A row's age is measured against the latest time that the node trusts,
// not against the current clock.
func (tx *Tx) NewGate(source records.Source) *forget.Gate {
	tx.gated = true
	m := tx.table.policy.Moment(0, tx.Schema().Problem() == schemas.Events)
	keep, _ := m.Periods(tx.Schema()) // the period for guests starts only now
	_, cutoff := m.Cutoffs(keep)
	gate := forget.NewGate(tx.Schema(), source, *tx.tombstones, tx.table.Now().Unix(), cutoff)
	gate.Current = tx.table.policy.Tombstones
	return gate
}

// BlockRecords durably adds tombstones for the records of rows that a gate rejected because of
// their customer, so that they do not return without the name. The rows have the transaction's
// schema, and those without a customer or an id are ignored. Erased and later gates cover these
// records: the caller must drop or destroy their lines without a customer. The tombstones are
// unswept, so retention.Node.Sweep covers the other tables, and this one if the caller fails.
func (tx *Tx) BlockRecords(source records.Source, rows []schemas.Row) error {
	ids := forget.IdentitiesOf(tx.Schema())
	visitors := forget.VisitorsOf(tx.Schema())
	var values forget.Person
	for _, row := range rows {
		if visitors.Named(row) {
			values = append(values, ids.Records(row, source)...)
		}
	}
	return tx.block(values)
}

// BlockSales is like BlockRecords for rows without ids. Each then blocks one more equal row.
func (tx *Tx) BlockSales(sales forget.Sales) error {
	return tx.block(sales.Values(tx.table.policy.Tombstones()))
}

// BlockSessions is like BlockRecords for sessions. It reports whether any of them was not blocked
// before.
func (tx *Tx) BlockSessions(sessions forget.Sessions) (bool, error) {
	added := tx.table.policy.Tombstones().BlockingSessions(sessions)
	return len(added) > 0, tx.addTombstones(added)
}

// block adds unswept tombstones for the records that have none.
func (tx *Tx) block(values forget.Person) error {
	ts := tx.table.policy.Tombstones()
	return tx.addTombstones(ts.Blocking(ts.Lacking(values)))
}

// addTombstones stores tombstones at once, except in a dry run.
func (tx *Tx) addTombstones(added forget.Tombstones) error {
	if len(added) == 0 {
		return nil
	}
	known := tx.tombstones.Merge(added)
	tx.tombstones = &known
	if tx.IsDryRun() {
		return nil
	}
	return tx.table.policy.link(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Merge(added) })
}

// EraseLate declares that the transaction destroys rows that were linked to an erased customer
// after the erasure. It durably records that the node must destroy what it has derived from them.
func (tx *Tx) EraseLate() error {
	tx.SetErasure(true)
	if tx.IsDryRun() {
		return nil
	}
	return tx.table.policy.link(forget.Tombstones.NoteLateErasure)
}

// ErasedBy returns a predicate that selects the stored rows covered by the given tombstones.
func ErasedBy(schema *schemas.Schema, stones forget.Tombstones) Predicate {
	matcher := forget.NewMatcher(schema, stones)
	return func(row schemas.Row, m *engine.Meta) bool {
		return matcher.Erased(row, ProvenanceOf(m), m.Arrived)
	}
}

// DestroyUnswept destroys the rows and predictions that unswept tombstones cover, and commits. If
// there are none, the table keeps its key and its snapshots.
func (pass *RowPass) DestroyUnswept(stones forget.Tombstones) error {
	matcher := forget.NewMatcher(pass.Schema(), stones)
	if matcher.Idle() {
		return nil
	}
	pass.UseReserve()
	rows, err := pass.RemoveRows(func(row schemas.Row, m *engine.Meta) bool {
		return matcher.Unswept(row, ProvenanceOf(m), m.Arrived)
	})
	if err == nil && rows > 0 {
		err = pass.EraseLate()
	}
	if err != nil || pass.IsEmpty() {
		return err
	}
	pass.Destroy()
	if err := pass.PruneVocabulary(pass.ctx); err != nil {
		return err
	}
	return pass.Commit()
}

// Erased is ErasedBy for the tombstones that the node had when the transaction started.
func (tx *Tx) Erased() Predicate { return ErasedBy(tx.Schema(), *tx.tombstones) }

// enforceTombstones runs under the edit lock before a transaction commits. An import writes its
// rows without holding that lock, so a customer may have been erased since the import started. If
// any of the new rows belong to that customer, the commit fails.
//
// An erasure that starts after this check must wait for the lock, so it will find the transaction's
// rows itself.
func (tx *Tx) enforceTombstones() error {
	now := tx.table.policy.tombstones.Load()
	lost := tx.table.policy.lostTombstones
	switch {
	case lost != nil && (tx.gated || tx.restore):
		return lost
	case tx.restore:
		return tx.restoreTombstones(*now)
	case !tx.staging || now == tx.tombstones || tx.Schema() == nil:
		return nil
	}
	since := now.NotAppliedTo(*tx.tombstones)
	if len(since) == 0 {
		return nil
	}
	erased := ErasedBy(tx.Schema(), since)
	own := slices.DeleteFunc(tx.Blocks(),
		func(b *engine.Block) bool { return !tx.Changed(b.Place) })
	pass := tx.NewPass(context.Background())
	err := pass.EachBlock(own, func(_ *engine.Block, rows *engine.Rows) error {
		for i := range rows.Meta {
			if m := &rows.Meta[i]; m.Hidden&HiddenErased == 0 && erased(rows.Row(i), m) {
				return errors.New(
					"a customer in these rows was erased during the import; import the rows again")
			}
		}
		return nil
	})
	return errors.Join(err, pass.unread)
}

// restoreTombstones merges a backup's tombstones into the node's, and removes the restored rows
// that were erased after the backup was made.
func (tx *Tx) restoreTombstones(own forget.Tombstones) error {
	encoded, err := tx.Value(TombstonesValue)
	if err != nil {
		return err
	}
	backup, err := forget.Decode(encoded)
	if err != nil {
		return err
	}
	tx.RemoveValue(TombstonesValue)
	if since := own.Merge(backup).NotAppliedTo(backup); len(since) > 0 {
		pass := tx.NewPass(context.Background())
		n, err := pass.removeLinked(ErasedBy(tx.Schema(), since))
		if err == nil {
			err = tx.PruneVocabulary(pass.ctx)
		}
		if err := errors.Join(err, pass.unread); err != nil {
			return err
		}
		tx.Replayed, tx.ReplayedRows = since, n
		if n > 0 {
			tx.table.Log().Info("rows of erased customers were not restored", "table",
				tx.Schema().Name, "rows", n)
		}
	}
	if len(backup) == 0 {
		return nil
	}
	return tx.table.policy.UpdateTombstones(
		func(ts forget.Tombstones) forget.Tombstones { return ts.Merge(backup) })
}

// removeLinked is like RemoveRows, but also removes the rows without a customer in the sessions and
// records of the selected rows, and blocks those records. A backup may hold rows that the node
// lacked at the time of an erasure.
func (pass *RowPass) removeLinked(gone Predicate) (int, error) {
	links, err := pass.LinksOf(gone)
	if err == nil {
		err = pass.block(links.Records().With(links.Sales.Values(nil)))
	}
	if err != nil {
		return 0, err
	}
	return pass.RemoveRows(gone.OrOwnedBy(pass.Schema(), links.Sessions().With(links.Records())))
}
