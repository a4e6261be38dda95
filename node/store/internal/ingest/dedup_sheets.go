package ingest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// Each sheet of a spreadsheet workbook is imported as a separate file, but two sheets may contain
// the same rows. Importing a sheet therefore adds only the rows that earlier imports of that
// workbook do not contain. Older versions of choir did not record which sheet they imported, so an
// import made by such a version may come from any sheet.

// isWorkbook reports whether a file is a zip archive, possibly gzip-compressed. It consumes the
// start of the file.
func isWorkbook(file io.Reader) bool {
	plain, err := readers.Decompress(file)
	if err != nil {
		return false // the error is reported when the rows are read
	}
	head := make([]byte, 4)
	_, _ = io.ReadFull(plain, head)
	return bytes.Equal(head, []byte("PK\x03\x04"))
}

// workbookImports returns the earlier imports of the workbook that is being imported. Imports of
// the same sheet come first, then imports that did not record their sheet, then imports of other
// sheets.
func (f *fileWriter) workbookImports() []*engine.ImportRecord {
	var same, unknown, others []*engine.ImportRecord
	staged := f.file.to.Import
	for _, r := range f.tx.Base().Imports {
		switch {
		case r.Digest != staged.Digest:
		case r.Sheet == staged.Sheet:
			same = append(same, r)
		case r.Sheet == "":
			unknown = append(unknown, r)
		default:
			others = append(others, r)
		}
	}
	return slices.Concat(same, unknown, others)
}

func sheetFormatOf(read validate.Skipped, schema *schemas.Schema) engine.SheetFormat {
	d := cmp.Or(read.Dialect, &dialects.Dialect{})
	hours := cmp.Or(read.Zone, schema.Zone())
	return engine.SheetFormat{Numbers: d.Numbers, Dates: d.Dates, Zone: cmp.Or(d.Zone, hours),
		Hours: hours}
}

// formatsDiffer reports whether two sets of format options could parse the same cell differently.
// An empty number or date format means that the sheet had no such cells.
func formatsDiffer(a engine.SheetFormat, b engine.SheetFormat) bool {
	other := func(a, b string) bool { return a != b && a != "" && b != "" }
	return other(a.Numbers, b.Numbers) || other(a.Dates, b.Dates) || a.Zone != b.Zone ||
		a.Hours != b.Hours
}

// sharedRows describes the rows of a sheet that earlier imports of the same workbook already
// contain.
type sharedRows struct {
	rows    bitset                 // row numbers of the shared rows in the sheet
	count   int                    // number of shared rows
	holders []*engine.ImportRecord // earlier imports that contain the shared rows

	// `foreign` counts the duplicate rows that were found in an import of a different or unknown
	// sheet.
	foreign int
	// `unsure` counts the sheet's rows that equal stored rows, but possibly by coincidence. They
	// are not treated as duplicates.
	unsure   int
	disjoint []*engine.ImportRecord // earlier imports with rows that seem to be missing from the sheet
	// `damaged` is an earlier import, possibly of this same sheet, that has lost rows because its
	// stored data is corrupt. It is nil if there is none.
	damaged *engine.ImportRecord
}

// findShared finds the rows of a sheet that earlier imports of the same workbook already contain.
// The table has no key column, so rows are compared by their values. `old` is the earlier import of
// the same sheet, or nil.
func (f *fileWriter) findShared(
	ctx context.Context, old *engine.ImportRecord, absent []string,
) (s sharedRows, err error) {
	s.rows = bitset{}
	for _, r := range f.workbookImports() {
		pairs, v, err := f.equalRows(ctx, f.file.without(s.rows), r, absent)
		if err != nil {
			return s, err
		}
		same := old != nil && r.Sheet == old.Sheet
		mayBeSame := same || r.Sheet == "" && !f.missesRowsOf(r, v.Equal)
		left := f.file.rows - s.count
		switch {
		case same && f.missesRowsOf(r, v.Equal):
			return s, f.reimportError(r, noKeyToReplace)
		case !mayBeSame && !f.shares(old, r, v, left):
			s.unsure, s.disjoint = s.unsure+min(v.Equal, left-s.unsure), append(s.disjoint, r)
			continue
		case mayBeSame && r.Lost > 0:
			s.damaged = r
		// Some rows of the earlier import r have no match in this sheet. They may still be in the
		// sheet, but parsed to different values because the format options differ.
		case f.missesRowsOf(r, v.Equal):
			s.disjoint = append(s.disjoint, r)
		}
		s.rows.addAll(pairs)
		s.count, s.holders = s.count+v.Equal, append(s.holders, r)
		if !same {
			s.foreign += v.Equal
		}
	}
	return s, nil
}

// shares reports whether the rows that this sheet has in common with the import `other` are real
// duplicates. They count as duplicates if the match is unlikely to be a coincidence. They also do
// if an earlier import of this sheet (`old`) skipped rows as duplicates. The result is always false
// if the user allows overlaps.
func (f *fileWriter) shares(old, other *engine.ImportRecord, v overlap.Verdict, left int) bool {
	if v.Equal == 0 || f.src.Overlap == OverlapAllow {
		return false
	}
	contained := v.Equal == left || !f.missesRowsOf(other, v.Equal)
	return v.Overlaps || v.Distinct && contained || old != nil && old.Partial
}

// mergeSheet merges one sheet of a workbook into a table that has no key column. It skips the rows
// that earlier imports of the workbook already contain. It is used if the sheet was never imported
// (`old` is nil), or if the sheet's earlier import (`old`) is incomplete.
func (f *fileWriter) mergeSheet(
	ctx context.Context, old *engine.ImportRecord, done *Imported,
) (added, repeats *engine.ImportRecord, err error) {
	s, err := f.findShared(ctx, old, done.Skipped.Absent)
	if err == nil {
		done.Named, err = f.backfillSharedOwners(ctx, s.holders, done.Skipped.Absent)
	}
	for i := 0; err == nil && i < len(s.holders); i++ {
		var filled int
		filled, err = f.backfillTexts(ctx, s.holders[i], done.Skipped.Absent, bitset{})
		done.Replaced += filled
	}
	if err != nil {
		return nil, nil, err
	}
	done.Added, done.Unchanged = f.file.rows-s.count, max(0, s.count-max(done.Named, done.Replaced))
	staged := f.file.to.Import
	if f.repeatsCommand(&s, done) {
		f.tx.DropImport(staged.ID)
		return nil, s.holders[0], nil
	}
	f.warnSharedRows(&s)
	switch {
	case done.Added == 0:
		f.tx.DropImport(staged.ID)
		return nil, s.holders[0], nil
	case s.damaged != nil:
		added, err = appendLostRows(f.tx, &f.file, s.damaged, done.Added,
			func(n int) bool { return s.rows.has(uint64(n)) })
		return added, nil, err
	case old == nil:
		err = f.checkDisjoint(s.disjoint, true)
	}
	if err == nil && s.count > 0 {
		staged.Partial = true
		err = f.file.drop(s.rows)
	}
	if err == nil {
		added, err = f.mergeKeyless(ctx, nil, done)
	}
	if s.unsure > 0 && done.Overlap == "" {
		done.Overlap = fmt.Sprintf("%s: %s of this sheet matched rows of other sheets, possibly by "+
			"coincidence, so all rows were stored; %s", f.src.Name, format.Count(s.unsure, "row"),
			sharedRowsHint)
	}
	return added, nil, err
}

// repeatsCommand reports whether the user seems to be repeating an import that was made by an older
// version of choir. Older versions did not record which sheet they read. An import counts as a
// repeat if the user gave no format options and the sheet resembles the one imported earlier. Some
// rows may still differ, because older versions did not fill in merged cells.
func (f *fileWriter) repeatsCommand(s *sharedRows, done *Imported) bool {
	if f.src.readSettings().Settings != "" || s.damaged != nil || len(s.holders) != 1 ||
		s.holders[0].Sheet != "" {
		return false
	}
	old := s.holders[0]
	asLong := f.file.rows == old.Rows || f.file.rows == old.Rows+old.Skipped
	if !asLong || done.Added > 0 && !f.missesRowsOf(old, s.count) ||
		// The user named a sheet explicitly. It may not be the sheet that was imported earlier,
		// even though the two have equal values.
		done.Added == 0 && f.src.CSV.Sheet != "" {
		return false
	}
	if done.Added > 0 {
		f.warnSheet("sheet %.40q has %s that import %s lacks or parsed differently; to import those "+
			"rows, %s",
			f.src.CSV.Review.Sheet, format.Count(done.Added, "row"), old.ID,
			deleteFirstHint(old))
	}
	done.Added = 0
	return true
}

const sharedRowsHint = "if the sheets share rows, those rows are stored twice: delete the " +
	"workbook's imports with choir data delete, then import only sheets that share no rows"

// backfillSharedOwners fills in the row owner (the customer) of stored rows that were imported
// without one. It copies each owner from the matching row of the sheet, and considers only the
// given imports. It returns the number of matched rows.
func (f *fileWriter) backfillSharedOwners(
	ctx context.Context, holders []*engine.ImportRecord, absent []string,
) (named int, err error) {
	n := f.newOwnerBackfill(nil, absent)
	for _, n.old = range holders {
		more, err := n.run(ctx)
		if err != nil {
			return 0, err
		}
		named += more
	}
	return named, nil
}

// warnSharedRows warns that rows were skipped because another sheet has rows with equal values. The
// skipped rows may not be real duplicates, because distinct rows can have equal values.
func (f *fileWriter) warnSharedRows(s *sharedRows) {
	if s.foreign == 0 {
		return
	}
	sheet := f.file.to.Import.Sheet
	others := slices.DeleteFunc(slices.Clone(s.holders),
		func(r *engine.ImportRecord) bool { return r.Sheet == sheet })
	hint := "add --allow-overlap"
	if others[0].Sheet == "" {
		hint = deleteFirstHint(others[0]) + " and --allow-overlap"
	}
	f.warnSheet("skipped %s of sheet %.40q that the table already has from %s; if the skipped rows "+
		"are not duplicates and only have equal values, %s",
		format.Count(s.foreign, "row"), f.src.CSV.Review.Sheet,
		nameImports(others), hint)
}

// checkKeyedSheet runs after a sheet's first import into a table that has a key column. It looks
// for rows that may now be stored twice, because an earlier import parsed their keys differently
// (see checkDisjoint).
//
// If an earlier import of the workbook did not record its sheet, it may have read this same sheet.
// checkKeyedSheet returns such an import, or nil if there is none.
func (f *fileWriter) checkKeyedSheet(done *Imported) (repeats *engine.ImportRecord, err error) {
	var apart []*engine.ImportRecord
	for _, r := range f.workbookImports() {
		switch {
		case r.ByKey && done.Added > 0 && f.missesRowsOf(r, f.file.rows-done.Added) &&
			f.keysDependOnFormat():
			apart = append(apart, r)
		case r.Sheet == "":
			repeats = r
		}
	}
	return repeats, f.checkDisjoint(apart, f.src.readSettings().Settings != "")
}

// keysDependOnFormat reports whether the key includes a time or numeric column, whose value depends
// on the format options.
func (f *fileWriter) keysDependOnFormat() bool {
	return slices.ContainsFunc(f.tx.Schema().Columns, func(c schemas.Column) bool {
		return c.Key && (c.Kind == schemas.Time || c.Kind == schemas.Numeric)
	})
}

// checkDisjoint guards against storing a workbook's rows twice. `apart` lists earlier imports of
// the workbook with rows that match nothing in the new sheet. If the format options have changed,
// the new sheet may contain those rows but parse them differently, so checkDisjoint prints a
// warning.
//
// If `strict` is true and one of those imports did not record its sheet, checkDisjoint returns an
// error instead, unless the user allows overlaps.
func (f *fileWriter) checkDisjoint(apart []*engine.ImportRecord, strict bool) error {
	for _, r := range apart {
		if r.Sheet == "" && strict && f.src.Overlap != OverlapAllow {
			return usererr.WithKind(fmt.Errorf("%s was already imported as %s, from an unknown sheet; "+
				"importing sheet %.40q could store the same rows twice if they are now parsed differently; "+
				"to be safe, %s", f.src.Name, r.File,
				f.src.CSV.Review.Sheet, deleteFirstHint(r)),
				ErrOverlap)
		}
	}
	at := slices.IndexFunc(apart, func(r *engine.ImportRecord) bool {
		return r.Sheet == "" || f.src.hasNewSettings(r) ||
			formatsDiffer(r.Forms, f.file.to.Import.Forms)
	})
	if at >= 0 {
		f.warnSheet("import %s may have read the workbook with different flags or in a different time "+
			"zone, so duplicate rows may not be detected; %s", apart[at].ID, sharedRowsHint)
	}
	return nil
}

func deleteFirstHint(r *engine.ImportRecord) string {
	return "run choir data delete " + r.ID +
		", then import each sheet that you want with --sheet"
}

func (f *fileWriter) warnSheet(text string, args ...any) {
	f.sheetWarnings = append(f.sheetWarnings, f.src.Name+": "+fmt.Sprintf(text, args...))
}
