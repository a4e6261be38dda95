package ingest

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// fileWriter holds the state of one file import.
type fileWriter struct {
	tx      *table.Tx
	history *batchHistory
	src     Source
	file    stagedRows
	gate    *forget.Gate
	// `part` is the split (training, validation or test) that receives all of the file's rows. If
	// it is empty, the rows are divided among the splits, based on their keys or on the file's
	// digest.
	part   engine.Part
	upsert *upsert // nil if the table has neither a key nor ReplaceGroups

	clock   *eventClock // nil unless the table is an event log
	period  *filePeriod // nil unless the table is an event log that merges lines
	days    *totals.Days
	blocked blockedRows
	owners  *table.GroupOwners

	sheetWarnings []string // warnings about rows that a sheet may share with other sheets

	baseSchema *schemas.Schema // the table's schema when the import started
	// The `growth` field holds a copy of the schema, extended with the file's new categories, ids
	// and ranges. Rows are validated against this copy until the transaction acquires the edit
	// lock.
	growth *growth.Growth
}

// beginImport starts a transaction for a new import. The caller must close the returned writer.
func (im *Importer) beginImport(src Source) (*fileWriter, error) {
	tx, err := im.beginFor(src.dry)
	if err != nil {
		return nil, err
	}
	if tx.Schema() == nil {
		tx.Abort()
		return nil, fmt.Errorf("%w; set one first", engine.ErrNoSchema)
	}
	shares, err := src.shares(tx.Schema())
	if err != nil {
		tx.Abort()
		return nil, err
	}
	from, growth := tx.Schema(), growth.New(tx.Schema())
	tx.UseSchema(growth.Schema())
	f := &fileWriter{tx: tx, history: &im.batchHistory, src: src, gate: tx.NewGate(records.Loose),
		part: engine.OnlyPart(shares), baseSchema: from, growth: growth,
		file: stagedRows{tx: tx, to: tx.NewImport(src.Name, shares)}}
	f.file.to.Import.ByPeriod = src.hasDefaultSplit() && tx.SplitsByPeriod()
	f.owners, f.clock = im.table.NewGroupOwners(tx.Schema()), im.newEventClock()
	f.days = totals.NewDays(tx.Schema(), tx.Now())
	if report := f.file.to.Report; report != nil {
		report.AsOf = math.MinInt64 // add raises it to the time of the newest row
	}
	if schemas.MergesFiles(tx.Schema()) {
		f.upsert, f.file.to.Import.ByKey = newUpsert(tx, &src, f.file.to.Report), tx.Schema().Keyed()
		f.period = newFilePeriod(im.table, tx.Schema())
		f.upsert.place, f.upsert.changed = src.CSV.Place, newChangedValues(tx.Schema(), tx.Shape())
		// Ignore an error here. The saved format options are loaded again when the file is read,
		// and the error is reported then.
		earlier, _ := im.Dialect()
		f.upsert.timeChanges.explainBy(src.CSV, tx.Schema().Zone(), earlier.Zone)
	}
	return f, nil
}

func (f *fileWriter) close() {
	if f.upsert != nil {
		f.upsert.close()
	}
	f.owners.Close()
	f.tx.Abort()
}

// add stages one row, unless it is expired or blocked by a tombstone.
func (f *fileWriter) add(line int, row schemas.Row) error {
	f.clock.convert(row)
	f.period.add(row)
	f.days.Add(row)
	if report := f.file.to.Report; report != nil {
		report.AsOf = report.Newest(report.AsOf, row, f.file.to.Now)
	}
	if err := f.owners.Add(line, row); err != nil {
		return err
	}
	blocked := f.gate.Blocked
	admitted := f.gate.Admit(row, "", f.src.timing())
	f.file.count(admitted)
	if f.gate.Blocked > blocked {
		return f.noteBlocked(row)
	}
	if !admitted {
		return nil
	}
	if f.upsert == nil {
		return f.file.add(row, f.part)
	}
	key, err := f.upsert.add(line, row, f.growth.Absent())
	if err != nil {
		return err
	}
	if f.upsert.keys == nil {
		return f.file.add(row, f.part)
	}
	return f.file.add(row, engine.PartOfHash(f.file.to.Import.Shares, key.High))
}

// commit merges the staged rows and makes them visible, unless the table already has them all.
func (f *fileWriter) commit(
	ctx context.Context, digest string, skipped validate.Skipped,
) (Imported, error) {
	r, done := f.file.to.Import, Imported{Added: f.file.rows, Skipped: skipped}
	r.Digest, r.Skipped, r.ReadSettings = digest, skipped.Rows, f.src.readSettings()
	r.Days = f.days.Spans()
	if r.Sheet != "" {
		r.Forms = sheetFormatOf(skipped, f.tx.Schema())
	}
	err := f.file.finish(ctx)
	if err == nil {
		f.period.survey(ctx)
		err = f.tx.Lock(ctx)
	}
	if err == nil {
		done.Grown, err = f.grow(ctx)
	}
	if err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.src.Name, err)
	}
	schema := f.tx.Schema().Digest()
	r.Time, r.Schema = f.tx.Now().UTC().Truncate(time.Second), hex.EncodeToString(schema[:])
	r, old, err := f.merge(ctx, &done)
	if err == nil {
		err = f.validateMerged(&done)
	}
	if err == nil {
		done.Erased, err = f.blocked.destroyCopies(ctx, skipped.Absent)
	}
	f.countWaiting(&done)
	unchanged := done.Added+done.Replaced+done.Removed+done.Recognised+done.Named+done.Erased == 0 &&
		!f.file.to.Report.HasChanges()
	switch {
	case err != nil:
		return Imported{}, err
	case unchanged && old != nil && done.PartialGroups == 0:
		done = Imported{Import: old.Import, Already: true, Unchanged: done.Unchanged}
		done.Skipped.Warnings = f.sheetWarnings
		// The file was imported before and changes no rows. If the user gave new format options,
		// return them to the caller anyway, because they apply to later files.
		if f.src.hasNewSettings(old) {
			done.Skipped.Dialect, done.Skipped.Notes = skipped.Dialect, skipped.Notes
		}
		return done, nil
	case unchanged && f.src.readSettings().Settings == "":
		// Do not save the format options that were detected in this file. The user gave no options,
		// and the table already has all of the file's rows, so nothing new was learnt about the
		// format.
		skipped.Dialect, done.Skipped.Notes = nil, nil
	}
	done.Skipped.Warnings = append(done.Skipped.Warnings, f.sheetWarnings...)
	f.saveWarnings(r)
	if unchanged {
		f.tx.LogIdleFile(digest, true)
	} else {
		f.tx.LogFile(digest)
	}
	if err = saveDialect(f.tx, skipped); err == nil {
		err = f.tx.Commit()
	}
	if err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.src.Name, err)
	}
	if r != nil {
		done.Import = r.Import
	}
	return done, nil
}

// merge merges the staged file into the table. It returns the import that holds the added rows, and
// the earlier import of the same file. Either may be nil.
func (f *fileWriter) merge(
	ctx context.Context, done *Imported,
) (added, old *engine.ImportRecord, err error) {
	staged := f.file.to.Import
	old = importOfFile(f.tx.Base(), staged.Digest, &f.src)
	if err := f.blocked.compare(ctx, &f.file, old, done.Skipped.Absent); err != nil {
		return nil, nil, err
	}
	switch {
	case f.upsert != nil && f.upsert.keys == nil:
		added, err = f.mergeLines(ctx, old, done)
	case f.upsert != nil:
		added, err = f.upsert.mergeFile(ctx, &f.file, done)
		if err == nil {
			err = f.checkReimportedKeys(old, done)
		}
		if err == nil && old == nil {
			old, err = f.checkKeyedSheet(done)
		}
	case staged.Sheet != "" && !isComplete(old):
		return f.mergeSheet(ctx, old, done)
	case old != nil && old.Lost > 0:
		added, done.Added, err = restoreLostRows(ctx, f.tx, &f.file, old)
		done.Unchanged, old = f.file.rows-done.Added, nil
	default:
		err = f.checkReimportedRows(ctx, old, done.Skipped)
		if err == nil {
			added, err = f.mergeKeyless(ctx, old, done)
		}
	}
	return added, old, err
}

// mergeKeyless merges a staged file into a table that has no key column. `old` is the earlier
// import of the same file content, or nil. The result is the import that holds the new rows, or nil
// if there are no new rows. The transaction must hold the lock.
func (f *fileWriter) mergeKeyless(
	ctx context.Context, old *engine.ImportRecord, done *Imported,
) (_ *engine.ImportRecord, err error) {
	n := f.newOwnerBackfill(old, done.Skipped.Absent)
	named, err := n.run(ctx)
	if err != nil {
		return nil, err
	}
	filled, err := f.backfillTexts(ctx, old, n.absent, n.paired)
	if err != nil {
		return nil, err
	}
	if old == nil && filled > 0 {
		done.Skipped.Warnings = append(done.Skipped.Warnings, fmt.Sprintf("the texts of %s of %s were "+
			"copied to stored rows with equal hashes and values. A new row that matched a stored row by "+
			"coincidence was not added. To avoid such matches, give the table a key, or import exactly "+
			"the same file as in the first import",
			format.Count(filled, "row"), f.src.Name))
	}
	staged, known := f.file.to.Import, n.paired.count()
	done.Named, done.Replaced, done.Added = done.Named+named, done.Replaced+filled, done.Added-known
	if old != nil && named > 0 && done.Added > 0 && schemas.GroupIndex(f.tx.Schema()) >= 0 {
		done.Skipped.Warnings = append(done.Skipped.Warnings, fmt.Sprintf("%s of %s matched no stored "+
			"row; to store them with their groups, run choir data delete %s and import the file again",
			format.Count(done.Added, "row"), f.src.Name, old.ID))
	}
	if old != nil || done.Added == 0 {
		done.Added = 0
		f.tx.DropImport(staged.ID)
		return nil, nil
	}
	if known > 0 {
		err = f.file.drop(n.paired)
	}
	if err == nil {
		done.Overlap, err = checkOverlap(ctx, f.tx, &f.file, nil, n.absent, &f.src)
	}
	if err == nil {
		err = markColumnsAdded(f.tx, n.absent)
	}
	return staged, err
}
