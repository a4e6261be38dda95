package store

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"choir.example/internal/data/importlog"
)

// importLogName is the value with the table's importlog.Record. It is small enough for the
// directory, so reading it needs no disk, and writing it no free space beyond the reserve.
const importLogName = localPrefix + "imports"

// ImportLog says when the table took rows, and when it last refused a file. It reads only memory.
func (s *Store) ImportLog() importlog.Record {
	st := s.state.Load()
	return s.importLogFrom(st.value(importLogName), st)
}

// NoteRefusal records that a file for this table was refused before it reached Import. A table that
// cannot be written remembers it until it is closed.
func (s *Store) NoteRefusal(ctx context.Context, kind importlog.Kind) error {
	if !kind.IsKnown() {
		return errors.New("note a refused import: its kind is unknown")
	}
	if s.Schema() == nil {
		return ErrNoSchema
	}
	s.refusal.Store(new(s.ImportLog().Refuse(s.now(), kind)))
	return s.saveImportLog(ctx, func(*change) {})
}

// importLogFrom returns the record in a value. Without one, the times of the imports make it.
func (s *Store) importLogFrom(v *value, st *state) (r importlog.Record) {
	var err error
	if v != nil {
		r, err = importlog.Decode(v.inline)
	}
	if v == nil || err != nil {
		r = importLogOf(st.imports)
	}
	if latest := s.refusal.Load(); latest != nil {
		r.Refusal = *latest
	}
	return r
}

func importLogOf(imports []*record) (r importlog.Record) {
	byTime := func(a, b *record) int { return a.Time.Compare(b.Time) }
	for _, i := range slices.SortedFunc(slices.Values(imports), byTime) {
		switch {
		case i.File == recoveredName:
		case i.Feedback || i.Open:
			r.Arrive(i.Time)
		default:
			r.TakeFile(i.Time, markOf(i.Digest))
		}
	}
	return r
}

// markOf returns the first 16 bits of a digest in hex.
func markOf(digest string) uint16 {
	mark, _ := strconv.ParseUint(digest[:min(len(digest), 4)], 16, 16) // 0 without a digest
	return uint16(mark)
}

// saveImportLog commits a change that holds only the record.
func (s *Store) saveImportLog(ctx context.Context, note func(*change)) error {
	c, err := s.edit(ctx)
	if err != nil {
		return err
	}
	defer c.abort()
	note(c)
	c.keepImportLog()
	if len(c.values) == 0 {
		return nil
	}
	return c.commit()
}

// editImportLog writes the record, if the edit or an unsaved refusal changes it. The change holds
// the edit lock.
func (c *change) editImportLog(edit func(*importlog.Record)) {
	old := c.findValue(importLogName)
	r := c.s.importLogFrom(old, c.base.state)
	edit(&r)
	if b := r.Encode(); old == nil || !slices.Equal(b, old.inline) {
		_ = c.put(importLogName, b) // a small value cannot fail
	}
}

// keepImportLog writes the record as it is, unless the store has it.
func (c *change) keepImportLog() { c.editImportLog(func(*importlog.Record) {}) }

// noteRows records a batch or feedback, in the commit of its rows.
func (c *change) noteRows() { c.editImportLog(func(r *importlog.Record) { r.Arrive(c.s.now()) }) }

// noteFile records a file that is taken.
func (c *change) noteFile(digest string) {
	c.editImportLog(func(r *importlog.Record) { r.TakeFile(c.s.now(), markOf(digest)) })
}

// noteIdleFile records a file that changes no row. If it has rows and is the last file again, it is
// refused. No import may have its digest, because it only replaced rows, or because they expired.
func (c *change) noteIdleFile(digest string, hasRows bool) {
	c.editImportLog(func(r *importlog.Record) {
		if hasRows && r.Imported != 0 && r.Mark == markOf(digest) && c.dry == nil {
			c.s.refusal.Store(new(r.Refuse(c.s.now(), importlog.ImportedBefore)))
			r.Refusal = *c.s.refusal.Load()
		} else {
			r.TakeFile(c.s.now(), markOf(digest))
		}
	})
}
