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

// Each sheet of a workbook is imported as a separate file, but sheets may share rows. A sheet
// therefore adds only the rows that the workbook's other imports lack. Older versions of choir did
// not record which sheet they imported, so such an import may be from any sheet.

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

// workbookImports returns the earlier imports of the same workbook: first those of the same sheet,
// then those of an unknown sheet, then those of other sheets.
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
	rows    bitset                 // their row numbers in the sheet
	count   int                    // number of these rows
	holders []*engine.ImportRecord // the imports that contain them

	// foreign is the number of shared rows in imports that are not known to be from this sheet.
	foreign  int
	unsure   int                    // other rows that match stored rows, possibly by chance
	disjoint []*engine.ImportRecord // imports that seem to have rows that the sheet lacks
	damaged  *engine.ImportRecord   // one of the holders that may be from this sheet and has lost rows
}

// findShared compares a sheet without keys with each import of its workbook. The old argument is
// the earlier import of the same sheet, or nil.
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
		case f.missesRowsOf(r, v.Equal): // the sheet may also contain r's other rows, parsed differently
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

// shares reports whether this sheet's remaining rows truly duplicate the matching rows of another
// sheet's import. They do if the matches cannot be coincidental, or if this sheet's first import
// already treated them as duplicates.
func (f *fileWriter) shares(old, other *engine.ImportRecord, v overlap.Verdict, left int) bool {
	if v.Equal == 0 || f.src.Overlap == OverlapAllow {
		return false
	}
	contained := v.Equal == left || !f.missesRowsOf(other, v.Equal)
	return v.Overlaps || v.Distinct && contained || old != nil && old.Partial
}

// mergeSheet merges a sheet without keys that has no complete earlier import. The old argument is
// its incomplete earlier import, or nil.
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

// repeatsCommand reports whether this import seems to repeat one that an older version of choir
// made: no format options are given, and the sheet appears to be the same. That version did not
// fill merged cells, so some rows may differ.
func (f *fileWriter) repeatsCommand(s *sharedRows, done *Imported) bool {
	if f.src.readSettings().Settings != "" || s.damaged != nil || len(s.holders) != 1 ||
		s.holders[0].Sheet != "" {
		return false
	}
	old := s.holders[0]
	asLong := f.file.rows == old.Rows || f.file.rows == old.Rows+old.Skipped
	if !asLong || done.Added > 0 && !f.missesRowsOf(old, s.count) ||
		done.Added == 0 && f.src.CSV.Sheet != "" { // it may be a different sheet with the same values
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

// backfillSharedOwners copies row owners from the sheet to the matching rows of the given imports.
// It returns the number of matched rows.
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

// warnSharedRows warns that rows were skipped as duplicates of another sheet. The only evidence is
// that their values are equal, so they may be distinct rows.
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

// checkKeyedSheet runs checkDisjoint after a sheet with keys has been merged for the first time. If
// the workbook has an import whose sheet is unknown, and this sheet may duplicate it, it returns
// that import. Otherwise it returns nil.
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

// checkDisjoint examines imports whose rows a new sheet does not seem to contain. It warns if the
// sheet could still contain those rows, parsed differently. If the strict argument is true, an
// import whose sheet is unknown causes an error.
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
