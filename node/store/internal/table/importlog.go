package table

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"choir.example/internal/data/importlog"
	"choir.example/node/store/internal/engine"
)

// importLogName is the value with the table's importlog.Record. It is small enough for the
// directory, so reading it needs no disk, and writing it no free space beyond the reserve.
const importLogName = engine.LocalPrefix + "imports"

// ImportLog says when the table took rows, and when it last refused a file. It reads only memory.
func (t *Table) ImportLog() importlog.Record {
	sn := t.Pin()
	defer sn.Close()
	encoded, _ := sn.Value(importLogName) // it is in the directory, so reading cannot fail
	return t.importLogFrom(encoded, sn.State())
}

// NoteRefusal records that a file for this table was refused before it reached Import.
func (t *Table) NoteRefusal(ctx context.Context, kind importlog.Kind) error {
	if !kind.IsKnown() {
		return errors.New("note a refused import: its kind is unknown")
	}
	if t.Schema() == nil {
		return engine.ErrNoSchema
	}
	t.refusal.Store(new(t.ImportLog().Refuse(t.Now(), kind)))
	return t.SaveImportLog(ctx, func(*Tx) {})
}

// importLogFrom returns the record in a value. Without one, the times of the imports make it.
func (t *Table) importLogFrom(encoded []byte, st *engine.State) (r importlog.Record) {
	var err error
	if encoded != nil {
		r, err = importlog.Decode(encoded)
	}
	if encoded == nil || err != nil {
		r = importLogOf(st.Imports)
	}
	if latest := t.refusal.Load(); latest != nil {
		r.Refusal = *latest
	}
	return r
}

func importLogOf(imports []*engine.ImportRecord) (r importlog.Record) {
	byTime := func(a, b *engine.ImportRecord) int { return a.Time.Compare(b.Time) }
	for _, i := range slices.SortedFunc(slices.Values(imports), byTime) {
		switch {
		case i.File == engine.RecoveredFile:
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

// SaveImportLog commits a transaction that holds only the record.
func (t *Table) SaveImportLog(ctx context.Context, note func(*Tx)) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	note(tx)
	tx.keepImportLog()
	if !tx.HasWrites() {
		return nil
	}
	return tx.Commit()
}

// editImportLog writes the record, if the edit or an unsaved refusal changes it. The transaction
// holds the edit lock.
func (tx *Tx) editImportLog(edit func(*importlog.Record)) {
	old, _ := tx.Value(importLogName)
	r := tx.table.importLogFrom(old, tx.Base())
	edit(&r)
	if b := r.Encode(); old == nil || !slices.Equal(b, old) {
		_ = tx.PutValue(importLogName, b) // a small value cannot fail
	}
}

// keepImportLog writes the record as it is, unless the store has it.
func (tx *Tx) keepImportLog() { tx.editImportLog(func(*importlog.Record) {}) }

// LogRows records a batch or feedback, in the commit of its rows.
func (tx *Tx) LogRows() { tx.editImportLog(func(r *importlog.Record) { r.Arrive(tx.table.Now()) }) }

// LogFile records a file that is taken.
func (tx *Tx) LogFile(digest string) {
	tx.editImportLog(func(r *importlog.Record) { r.TakeFile(tx.table.Now(), markOf(digest)) })
}

// LogIdleFile records a file that changes no row. If it has rows and is the last file again, it is
// refused. No import may have its digest, because it only replaced rows, or because they expired.
func (tx *Tx) LogIdleFile(digest string, hasRows bool) {
	tx.editImportLog(func(r *importlog.Record) {
		if hasRows && r.Imported != 0 && r.Mark == markOf(digest) && !tx.IsDryRun() {
			tx.table.refusal.Store(new(r.Refuse(tx.table.Now(), importlog.ImportedBefore)))
			r.Refusal = *tx.table.refusal.Load()
		} else {
			r.TakeFile(tx.table.Now(), markOf(digest))
		}
	})
}
