package table

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"choir.example/internal/data/importlog"
	"choir.example/node/store/internal/engine"
)

// importLogName is the name under which a table stores its importlog.Record. The record is small,
// so the storage engine keeps it in the block index, which is held in memory. Reading the record
// therefore needs no disk access. Writing it uses only disk space that the engine has already
// reserved.
const importLogName = engine.LocalPrefix + "imports"

// ImportLog returns the record of when the table received rows and when it last rejected a file. It
// does not access the disk.
func (t *Table) ImportLog() importlog.Record {
	sn := t.Pin()
	defer sn.Close()
	encoded, _ := sn.Value(importLogName) // the value is in memory, so reading cannot fail
	return t.importLogFrom(encoded, sn.State())
}

// NoteRefusal records in the import log that a file for this table was rejected.
func (t *Table) NoteRefusal(ctx context.Context, kind importlog.Kind, file string) error {
	if !kind.IsKnown() {
		return errors.New("record a rejected import: unknown kind")
	}
	if t.Schema() == nil {
		return engine.ErrNoSchema
	}
	t.refusal.Store(new(t.ImportLog().Refuse(t.Now(), kind, file)))
	return t.SaveImportLog(ctx, func(*Tx) {})
}

// importLogFrom decodes the import log. If the encoded log is missing or invalid, it rebuilds the
// log from the times of the imports.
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

// markOf returns the first 16 bits of a hex-encoded digest.
func markOf(digest string) uint16 {
	mark, _ := strconv.ParseUint(digest[:min(len(digest), 4)], 16, 16) // 0 if there is no digest
	return uint16(mark)
}

// SaveImportLog calls the given function in a new transaction, and commits the import log if it has
// changed.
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

// editImportLog calls the given function to modify the import log, and saves the result if it
// differs from the stored log. The two can differ even if the function changes nothing, because the
// latest file rejection may not have been saved yet. The transaction must hold the edit lock.
func (tx *Tx) editImportLog(edit func(*importlog.Record)) {
	old, _ := tx.Value(importLogName)
	r := tx.table.importLogFrom(old, tx.Base())
	edit(&r)
	if b := r.Encode(); old == nil || !slices.Equal(b, old) {
		_ = tx.PutValue(importLogName, b) // writing a small value cannot fail
	}
}

// keepImportLog writes the current import log, unless it is already stored.
func (tx *Tx) keepImportLog() { tx.editImportLog(func(*importlog.Record) {}) }

// LogRows records in the import log that a batch of rows or feedback on predictions has arrived.
// Call it in the transaction that stores the rows.
func (tx *Tx) LogRows() { tx.editImportLog(func(r *importlog.Record) { r.Arrive(tx.table.Now()) }) }

// LogFile records in the import log that a file was imported.
func (tx *Tx) LogFile(digest string) {
	tx.editImportLog(func(r *importlog.Record) { r.TakeFile(tx.table.Now(), markOf(digest)) })
}

// LogIdleFile records in the import log that importing a file changed no rows. If the file has rows
// and is identical to the previous file, it is logged as rejected, with the reason ImportedBefore.
//
// The previous file's digest comes from the import log, not from the table's list of imports. That
// list may omit a file that only replaced existing rows, or whose rows have expired.
func (tx *Tx) LogIdleFile(file, digest string, hasRows bool) {
	tx.editImportLog(func(r *importlog.Record) {
		if hasRows && r.Imported != 0 && r.Mark == markOf(digest) && !tx.IsDryRun() {
			tx.table.refusal.Store(new(r.Refuse(tx.table.Now(), importlog.ImportedBefore, file)))
			r.Refusal = *tx.table.refusal.Load()
		} else {
			r.TakeFile(tx.table.Now(), markOf(digest))
		}
	})
}
