package table

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// Bits of Meta.Hidden.
const (
	HiddenExpired = 1 << iota
	HiddenErased
	HiddenSuspended
)

// Predicate selects rows.
type Predicate func(row schemas.Row, m *engine.Meta) bool

// RowPass passes over the rows of a transaction, hidden ones too. It goes on behind a damaged
// block, so that damage keeps no other row from being forgotten.
type RowPass struct {
	*Tx
	ctx         context.Context
	WholeOwners bool  // an owner's rows go all together, and their histories with them
	unread      error // about the first block that could not be read
}

// NewPass returns a pass over the rows of the transaction.
func (tx *Tx) NewPass(ctx context.Context) *RowPass { return &RowPass{Tx: tx, ctx: ctx} }

// Pass calls f with a pass over all rows, while other writers wait. f commits what it wants to.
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

// EachBlock calls f with each of some blocks and its rows.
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

// historiesWith finds the histories that may hold some rows.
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

// blankHistories empties the histories of rows, except those with a bit of Meta.Hidden, and reports
// whether it changed one.
func blankHistories(histories *forget.Histories, rows *engine.Rows, except uint8) (changed bool) {
	for i := range rows.Len() {
		changed = rows.Meta[i].Hidden&except == 0 && histories.Blank(rows.Row(i)) || changed
	}
	return changed
}

// setHidden sets a bit of Meta.Hidden in some rows, clears it in all others, and reports whether
// that changed one.
func setHidden(rows *engine.Rows, bit uint8, hidden Predicate) (flipped bool) {
	for i := range rows.Meta {
		if m := &rows.Meta[i]; hidden(rows.Row(i), m) != (m.Hidden&bit != 0) {
			m.Hidden, flipped = m.Hidden^bit, true
		}
	}
	return flipped
}

// HideOnly sets a bit of Meta.Hidden in some rows, clears it in all others, and commits. It leaves
// the histories of feedback as they are: a caller may have sent them, and hiding must lose nothing.
func (pass *RowPass) HideOnly(bit uint8, hidden Predicate) error {
	histories, err := pass.historiesWith(hidden)
	if err != nil {
		return err
	}
	changed, feedback := false, pass.Base().Feedback()
	pass.UseReserve() // rows must go out of use on a full disk, too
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

// RemoveRows takes rows out of their blocks and out of histories, and returns their number. An
// import goes with its last row, unless lost ones may come back.
func (pass *RowPass) RemoveRows(gone Predicate) (removed int, err error) {
	histories, err := pass.historiesWith(gone)
	if err != nil {
		return 0, err
	}
	var touched []string
	err = pass.EachBlock(pass.Blocks(), func(b *engine.Block, rows *engine.Rows) error {
		before := rows.Len()
		rows.DeleteFunc(func(i int) bool { return gone(rows.Row(i), &rows.Meta[i]) })
		removed += before - rows.Len()
		if !blankHistories(histories, rows, 0) && rows.Len() == before {
			return nil
		}
		if rows.Len() == 0 && !slices.Contains(touched, b.ImportID) {
			touched = append(touched, b.ImportID)
		}
		return pass.Rewrite(rows)
	})
	if err != nil {
		return 0, err
	}
	left := pass.Blocks()
	for _, id := range touched {
		hasRows := slices.ContainsFunc(left, func(b *engine.Block) bool { return b.ImportID == id })
		if !hasRows && pass.EditImport(id).Lost == 0 {
			pass.DropImport(id)
		}
	}
	return removed, nil
}

// DestroyRows removes rows and the words that only they had, commits, and destroys the keys that
// could open the rows in an older copy of the file.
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
