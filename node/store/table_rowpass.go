package store

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/forget"
)

// Bits of Meta.Hidden.
const (
	hiddenExpired = 1 << iota
	hiddenErased
	hiddenSuspended
)

// choice selects rows.
type choice func(row schemas.Row, m *Meta) bool

func everyRow(schemas.Row, *Meta) bool { return true }

// sieve passes over the rows of a change, hidden ones too. It goes on behind a damaged block, so
// that damage keeps no other row from being forgotten.
type sieve struct {
	*change
	ctx    context.Context
	whole  bool  // an owner's rows go all together, and their histories with them
	unread error // about the first block that could not be read
}

// sift calls f with a sieve over all rows, while other writers wait. f commits what it wants to.
func (s *Store) sift(ctx context.Context, f func(*sieve) error) error {
	c, err := s.edit(ctx)
	if err != nil {
		return err
	}
	defer c.abort()
	if c.schema == nil {
		return nil
	}
	c.erases = true
	v := &sieve{change: c, ctx: ctx}
	return cmp.Or(f(v), v.unread)
}

// each calls f with each of some blocks and its rows.
func (v *sieve) each(blocks []*block, f func(b *block, rows *Batch) error) error {
	var rows Batch
	for _, b := range blocks {
		if err := v.ctx.Err(); err != nil {
			return err
		}
		if err := v.read(b.place, &rows); err != nil {
			v.unread = cmp.Or(v.unread, err)
		} else if err := f(b, &rows); err != nil {
			return err
		}
	}
	return nil
}

// scan calls f for each row.
func (v *sieve) scan(f func(b *block, row schemas.Row, m *Meta)) error {
	return v.each(v.blocks(), func(b *block, rows *Batch) error {
		for i := range rows.Len() {
			f(b, rows.Row(i), &rows.Meta[i])
		}
		return nil
	})
}

// historiesWith finds the histories that may hold some rows.
func (v *sieve) historiesWith(gone choice) (*forget.Histories, error) {
	histories := forget.HistoriesOf(v.schema)
	if !v.schema.Gathers() || v.whole && !forget.SharesHistories(v.schema) {
		return histories, nil
	}
	return histories, v.each(v.blocks(), func(_ *block, rows *Batch) error {
		for i := range rows.Len() {
			if gone(rows.Row(i), &rows.Meta[i]) {
				histories.Note(rows.Row(i))
			}
		}
		return nil
	})
}

// blank empties the histories of rows, except those with a bit of Meta.Hidden, and reports whether
// it changed one.
func blank(histories *forget.Histories, rows *Batch, except uint8) (changed bool) {
	for i := range rows.Len() {
		changed = rows.Meta[i].Hidden&except == 0 && histories.Blank(rows.Row(i)) || changed
	}
	return changed
}

// mark sets a bit of Meta.Hidden in some rows, clears it in all others, and reports whether that
// changed one.
func mark(rows *Batch, bit uint8, hidden choice) (flipped bool) {
	for i := range rows.Meta {
		if m := &rows.Meta[i]; hidden(rows.Row(i), m) != (m.Hidden&bit != 0) {
			m.Hidden, flipped = m.Hidden^bit, true
		}
	}
	return flipped
}

// hideOnly sets a bit of Meta.Hidden in some rows, clears it in all others, and commits. It leaves
// the histories of feedback as they are: a caller may have sent them, and hiding must lose nothing.
func (v *sieve) hideOnly(bit uint8, hidden choice) error {
	histories, err := v.historiesWith(hidden)
	if err != nil {
		return err
	}
	changed, feedback := false, v.base.state.feedback()
	v.urgent = true // rows must go out of use on a full disk, too
	err = v.each(v.blocks(), func(b *block, rows *Batch) error {
		flipped := mark(rows, bit, hidden)
		changed = changed || flipped
		switch {
		case (feedback == nil || b.owner != feedback.ID) && blank(histories, rows, bit):
			changed = true
			return v.rewrite(rows)
		case flipped:
			return v.hide(rows)
		}
		return nil
	})
	if err != nil || !changed {
		return err
	}
	return v.commit()
}

// removeRows takes rows out of their blocks and out of histories, and returns their number. An
// import goes with its last row, unless lost ones may come back.
func (v *sieve) removeRows(gone choice) (removed int, err error) {
	histories, err := v.historiesWith(gone)
	if err != nil {
		return 0, err
	}
	var touched []string
	err = v.each(v.blocks(), func(b *block, rows *Batch) error {
		before := rows.Len()
		rows.deleteFunc(func(i int) bool { return gone(rows.Row(i), &rows.Meta[i]) })
		removed += before - rows.Len()
		if !blank(histories, rows, 0) && rows.Len() == before {
			return nil
		}
		if rows.Len() == 0 && !slices.Contains(touched, b.owner) {
			touched = append(touched, b.owner)
		}
		return v.rewrite(rows)
	})
	if err != nil {
		return 0, err
	}
	left := v.blocks()
	for _, id := range touched {
		hasRows := slices.ContainsFunc(left, func(b *block) bool { return b.owner == id })
		if !hasRows && v.ownImport(id).Lost == 0 {
			v.dropImport(id)
		}
	}
	return removed, nil
}

// destroyAll removes rows and the words that only they had, commits, and destroys the keys that
// could open the rows in an older copy of the file.
func (v *sieve) destroyAll(gone choice) (int, error) {
	v.destroy()
	removed, err := v.removeRows(gone)
	if err == nil && v.whole {
		err = v.forgetWords(v.ctx)
	} else if err == nil {
		err = v.forgetWordsIfRoom(v.ctx)
	}
	if err == nil {
		err = v.commit()
	}
	if err != nil && !errors.Is(err, errKeyRemains) {
		return 0, err
	}
	return removed, err
}
