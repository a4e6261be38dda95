package table

import (
	"cmp"
	"context"
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// The bits of Meta.Hidden, one for each reason why a row may be hidden.
const (
	HiddenExpired = 1 << iota
	HiddenErased
	HiddenSuspended
	HiddenObsolete // marks rows that an import removes before it commits; never stored
)

// Predicate reports whether a row is selected.
type Predicate func(row schemas.Row, m *engine.Meta) bool

// RowPass iterates over all rows of a transaction, including hidden rows. It continues after a
// damaged block, so that damage does not prevent other rows from being erased or expired.
type RowPass struct {
	*Tx
	ctx context.Context
	// WholeOwners is true if the pass always hides or removes all rows of a customer (owner)
	// together. The pass then does not have to search per-customer history columns for values of
	// those rows. Such a history repeats values only from the same customer's rows.
	WholeOwners bool
	unread      error // error for the first unreadable block

	row  schemas.Row // this field and the next hold the results of AsRow
	meta engine.Meta
}

// NewPass returns a pass over the rows of the transaction.
func (tx *Tx) NewPass(ctx context.Context) *RowPass { return &RowPass{Tx: tx, ctx: ctx} }

// Pass calls f with a RowPass over the table while holding the edit lock. Changes are discarded
// unless f commits them.
func (t *Table) Pass(ctx context.Context, f func(*RowPass) error) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	if tx.Schema() == nil {
		return nil
	}
	tx.SetErasure(true)
	pass := tx.NewPass(ctx)
	return cmp.Or(f(pass), pass.unread)
}

// EachBlock reads each of the given blocks and calls f with its rows. It skips unreadable blocks.
func (pass *RowPass) EachBlock(
	blocks []*engine.Block, f func(b *engine.Block, rows *engine.Rows) error,
) error {
	var rows engine.Rows
	for _, b := range blocks {
		if err := pass.ctx.Err(); err != nil {
			return err
		}
		if err := pass.Read(b.Place, &rows); err != nil {
			pass.unread = cmp.Or(pass.unread, err)
		} else if err := f(b, &rows); err != nil {
			return err
		}
	}
	return nil
}

// Scan calls f for each row.
func (pass *RowPass) Scan(f func(b *engine.Block, row schemas.Row, m *engine.Meta)) error {
	return pass.EachBlock(pass.Blocks(), func(b *engine.Block, rows *engine.Rows) error {
		for i := range rows.Len() {
			f(b, rows.Row(i), &rows.Meta[i])
		}
		return nil
	})
}

// historiesWith finds the histories that must be cleared when the rows that the predicate selects
// are hidden or removed. A history column holds ids from earlier rows, so it can repeat values of
// the selected rows.
func (pass *RowPass) historiesWith(gone Predicate) (*forget.Histories, error) {
	histories := forget.HistoriesOf(pass.Schema())
	if !pass.Schema().Gathers() || pass.WholeOwners && !forget.SharesHistories(pass.Schema()) {
		return histories, nil
	}
	return histories, pass.EachBlock(pass.Blocks(), func(_ *engine.Block, rows *engine.Rows) error {
		for i := range rows.Len() {
			if gone(rows.Row(i), &rows.Meta[i]) {
				histories.Note(rows.Row(i))
			}
		}
		return nil
	})
}

// blankHistories clears the history columns that may contain values of hidden or removed rows (see
// historiesWith). It skips rows whose Meta.Hidden has any bit of the mask `except`. It reports
// whether any row changed.
func blankHistories(histories *forget.Histories, rows *engine.Rows, except uint8) (changed bool) {
	for i := range rows.Len() {
		changed = rows.Meta[i].Hidden&except == 0 && histories.Blank(rows.Row(i)) || changed
	}
	return changed
}

// setHidden sets a bit of Meta.Hidden in the rows that the predicate selects, and clears the bit in
// all other rows. It reports whether any row changed.
func setHidden(rows *engine.Rows, bit uint8, hidden Predicate) (flipped bool) {
	for i := range rows.Meta {
		if m := &rows.Meta[i]; hidden(rows.Row(i), m) != (m.Hidden&bit != 0) {
			m.Hidden, flipped = m.Hidden^bit, true
		}
	}
	return flipped
}

// HideOnly hides exactly the rows that the predicate selects, and commits. It sets the given bit of
// Meta.Hidden in those rows, and clears that bit in all other rows.
//
// A history column holds ids from earlier rows. HideOnly clears the histories that may contain ids
// from the hidden rows. It keeps the histories of feedback rows, because a client may have supplied
// them and they could not be rebuilt.
func (pass *RowPass) HideOnly(bit uint8, hidden Predicate) error {
	histories, err := pass.historiesWith(hidden)
	if err != nil {
		return err
	}
	changed, feedback := false, pass.Base().Feedback()
	pass.UseReserve() // rows must be hidden even if the disk is full
	err = pass.EachBlock(pass.Blocks(), func(b *engine.Block, rows *engine.Rows) error {
		flipped := setHidden(rows, bit, hidden)
		changed = changed || flipped
		switch {
		case (feedback == nil || b.ImportID != feedback.ID) && blankHistories(histories, rows, bit):
			changed = true
			return pass.Rewrite(rows)
		case flipped:
			return pass.Hide(rows)
		}
		return nil
	})
	if err != nil || !changed {
		return err
	}
	return pass.Commit()
}

// RemoveRows removes the rows that the predicate selects, and returns their number. In the
// remaining rows, it clears the history columns that may contain values of the removed rows. It also
// removes their logged predictions, and any others that the predicate selects.
//
// An import of whose rows none remains is removed too.
func (pass *RowPass) RemoveRows(gone Predicate) (removed int, err error) {
	return pass.removeRowsIn(pass.Blocks(), gone)
}

func (pass *RowPass) removeRowsIn(blocks []*engine.Block, gone Predicate) (removed int, err error) {
	histories, err := pass.historiesWith(gone)
	if err != nil {
		return 0, err
	}
	touched := map[uint64]bool{}
	byID := engine.ImportsByID(pass.Imports())
	logged := pass.SearchPredictions()
	err = pass.EachBlock(blocks, func(b *engine.Block, rows *engine.Rows) error {
		before := rows.Len()
		rows.DeleteFunc(func(i int) bool {
			if !gone(rows.Row(i), &rows.Meta[i]) {
				return false
			}
			logged.Add(rows.Row(i), rows.Meta[i].Aliases)
			return true
		})
		removed += before - rows.Len()
		if !blankHistories(histories, rows, 0) && rows.Len() == before {
			return nil
		}
		touched[byID[b.ImportID].Order] = true
		for origin := range b.Origins() {
			for _, order := range origin.Imports(byID[b.ImportID].Order) {
				touched[order] = true
			}
		}
		return pass.Rewrite(rows)
	})
	if err != nil {
		return 0, err
	}
	pass.dropUnusedImports(touched)
	return removed, pass.removePredictions(gone, logged, removed > 0)
}

// DestroyAt makes the commit destroy some rows of the given blocks, as DestroyRows does. It usually
// reads no other blocks.
func (tx *Tx) DestroyAt(
	ctx context.Context, places []uint64, gone func(place uint64, i int) bool,
) error {
	var blocks []*engine.Block
	var rows engine.Rows
	words := tx.prunableWords()
	words.AssumeAllUsed()
	for _, place := range places {
		if err := cmp.Or(ctx.Err(), tx.Read(place, &rows)); err != nil {
			return err
		}
		for i := range rows.Meta {
			if gone(place, i) {
				rows.Meta[i].Hidden |= HiddenObsolete
				words.MarkUnused(rows.Row(i))
			}
		}
		if err := tx.Hide(&rows); err != nil {
			return err
		}
		blocks = append(blocks, tx.Block(place))
	}
	if tx.Schema().Gathers() { // any row's history may repeat a value
		blocks = tx.Blocks()
	}
	tx.Destroy()
	pass := tx.NewPass(ctx)
	_, err := pass.removeRowsIn(blocks,
		func(_ schemas.Row, m *engine.Meta) bool { return m.Hidden&HiddenObsolete != 0 })
	if err != nil {
		return err
	}
	return tx.prune(ctx, words)
}

// DestroyRows removes the rows that the predicate selects, along with the vocabulary entries that
// only those rows use. It then commits and destroys the old encryption keys, so that the rows
// cannot be decrypted from an older copy of the file.
func (pass *RowPass) DestroyRows(gone Predicate) (int, error) {
	pass.Destroy()
	removed, err := pass.RemoveRows(gone)
	if err == nil && pass.WholeOwners {
		err = pass.PruneVocabulary(pass.ctx)
	} else if err == nil {
		err = pass.pruneVocabularyIfRoom(pass.ctx)
	}
	if err == nil {
		err = pass.Commit()
	}
	if err != nil && !errors.Is(err, engine.ErrKeyRemains) {
		return 0, err
	}
	return removed, err
}
