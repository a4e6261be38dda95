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

// Each sheet of a workbook is a file of its own, but sheets may share rows. So a sheet adds only
// the rows that the workbook's other imports lack. An import of an earlier release does not say
// which sheet it has read, so it may be that of any sheet.

// isWorkbook reports whether a file is a zip archive, which may be in gzip. It reads its start.
func isWorkbook(file io.Reader) bool {
	plain, err := readers.Decompress(file)
	if err != nil {
		return false // reading the rows reports it
	}
	head := make([]byte, 4)
	_, _ = io.ReadFull(plain, head)
	return bytes.Equal(head, []byte("PK\x03\x04"))
}

// workbookImports returns the imports of the same bytes: first those of the same sheet, then those
// of an unknown sheet, then the others.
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

// formatsDiffer reports whether one cell may have two values. Without a form, a sheet had no cell
// for it.
func formatsDiffer(a engine.SheetFormat, b engine.SheetFormat) bool {
	other := func(a, b string) bool { return a != b && a != "" && b != "" }
	return other(a.Numbers, b.Numbers) || other(a.Dates, b.Dates) || a.Zone != b.Zone ||
		a.Hours != b.Hours
}

// sharedRows says which rows of a sheet the imports of its workbook have.
type sharedRows struct {
	rows    bitset                 // by their numbers in the sheet
	count   int                    // of rows
	holders []*engine.ImportRecord // the imports that have them

	// of count, those in imports that are not known to be of this sheet
	foreign  int
	unsure   int                    // further rows that equal stored ones, perhaps by chance
	disjoint []*engine.ImportRecord // the imports of which the sheet seems to lack rows
	damaged  *engine.ImportRecord   // a holder that may be of this sheet, and has lost rows
}

// findShared compares a sheet without keys with each import of its workbook. old is the import of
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
		case f.missesRowsOf(r, v.Equal): // its other rows may be here too, read in another way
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

// shares reports whether the equal rows of another sheet's import are the same rows as those that
// are left of this sheet: if chance does not explain them, or if that was found the first time.
func (f *fileWriter) shares(old, other *engine.ImportRecord, v overlap.Verdict, left int) bool {
	if v.Equal == 0 || f.src.Overlap == OverlapAllow {
		return false
	}
	contained := v.Equal == left || !f.missesRowsOf(other, v.Equal)
	return v.Overlaps || v.Distinct && contained || old != nil && old.Partial
}

// mergeSheet is merge for a sheet without keys that has no whole import. old may be nil.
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
		done.Overlap = fmt.Sprintf("%s: other sheets have the values of %s of this one, perhaps "+
			"by chance, and all are stored; %s", f.src.Name, format.Count(s.unsure, "row"),
			sharedRowsHint)
	}
	return added, nil, err
}

// repeatsCommand reports whether a sheet comes without flags, and seems to be the one that an
// earlier release has imported. That release did not fill merged cells, so some rows may differ.
func (f *fileWriter) repeatsCommand(s *sharedRows, done *Imported) bool {
	if f.src.readSettings().Settings != "" || s.damaged != nil || len(s.holders) != 1 ||
		s.holders[0].Sheet != "" {
		return false
	}
	old := s.holders[0]
	asLong := f.file.rows == old.Rows || f.file.rows == old.Rows+old.Skipped
	if !asLong || done.Added > 0 && !f.missesRowsOf(old, s.count) ||
		done.Added == 0 && f.src.CSV.Sheet != "" { // it may be another with the same values
		return false
	}
	if done.Added > 0 {
		f.warnSheet("sheet %.40q has %s that import %s lacks, or has read in another way; to have "+
			"them, %s", f.src.CSV.Review.Sheet, format.Count(done.Added, "row"), old.ID,
			deleteFirstHint(old))
	}
	done.Added = 0
	return true
}

const sharedRowsHint = "if the sheets share rows, these count twice: delete the workbook's " +
	"imports with choir data delete, and import only sheets that share none"

// backfillSharedOwners gives the rows of some imports the owners that the sheet has for them. It
// returns the number of these rows.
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

// warnSharedRows says that rows are left out. Only equal values have shown them to be the same
// rows.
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
	f.warnSheet("left out %s of sheet %.40q that the table has from %s; if they are other rows "+
		"with equal values, %s", format.Count(s.foreign, "row"), f.src.CSV.Review.Sheet,
		nameImports(others), hint)
}

// checkKeyedSheet is checkDisjoint for a merged sheet with keys that has no import. It returns an
// import of an unknown sheet that it may repeat, or nil.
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

// keysDependOnFormat reports whether a key has a time or a number, which can be read in several
// ways.
func (f *fileWriter) keysDependOnFormat() bool {
	return slices.ContainsFunc(f.tx.Schema().Columns, func(c schemas.Column) bool {
		return c.Key && (c.Kind == schemas.Time || c.Kind == schemas.Numeric)
	})
}

// checkDisjoint is given the imports whose rows a new sheet does not seem to have. It may still
// have them, if it reads them in another way. With strict, an import of an unknown sheet is an
// error.
func (f *fileWriter) checkDisjoint(apart []*engine.ImportRecord, strict bool) error {
	for _, r := range apart {
		if r.Sheet == "" && strict && f.src.Overlap != OverlapAllow {
			return usererr.WithKind(fmt.Errorf("%s was imported before as %s, from a sheet that "+
				"is not known; sheet %.40q has other rows, or reads those in another way, and "+
				"then they would count twice; to be sure, %s", f.src.Name, r.File,
				f.src.CSV.Review.Sheet, deleteFirstHint(r)),
				ErrOverlap)
		}
	}
	at := slices.IndexFunc(apart, func(r *engine.ImportRecord) bool {
		return r.Sheet == "" || f.src.hasNewSettings(r) ||
			formatsDiffer(r.Forms, f.file.to.Import.Forms)
	})
	if at >= 0 {
		f.warnSheet("import %s may have read the workbook with other flags or in another zone, "+
			"which can make equal rows differ; %s", apart[at].ID, sharedRowsHint)
	}
	return nil
}

func deleteFirstHint(r *engine.ImportRecord) string {
	return "run choir data delete " + r.ID +
		", then import each sheet that you want with its --sheet"
}

func (f *fileWriter) warnSheet(text string, args ...any) {
	f.sheetWarnings = append(f.sheetWarnings, f.src.Name+": "+fmt.Sprintf(text, args...))
}
