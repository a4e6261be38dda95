package store

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/errkind"
	"choir.example/internal/format"
	"choir.example/model/data"
	"choir.example/node/store/internal/overlap"
)

// Each sheet of a workbook is a file of its own, but sheets may share rows. So a sheet adds only
// the rows that the workbook's other imports lack. An import of an earlier release does not say
// which sheet it has read, so it may be that of any sheet.

// isWorkbook reports whether a file is a zip archive, which may be in gzip. It reads its start.
func isWorkbook(file io.Reader) bool {
	plain, err := data.Decompress(file)
	if err != nil {
		return false // reading the rows reports it
	}
	head := make([]byte, 4)
	_, _ = io.ReadFull(plain, head)
	return bytes.Equal(head, []byte("PK\x03\x04"))
}

// workbookImports returns the imports of the same bytes: first those of the same sheet, then those
// of an unknown sheet, then the others.
func (f *importWriter) workbookImports() []*record {
	var same, unknown, others []*record
	staged := f.file.to.record
	for _, r := range f.c.base.state.imports {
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

// sharedRows says which rows of a sheet the imports of its workbook have.
type sharedRows struct {
	rows    marks     // by their numbers in the sheet
	count   int       // of rows
	holders []*record // the imports that have them

	foreign int       // of count, those in imports that are not known to be of this sheet
	unsure  int       // further rows that equal stored ones, perhaps by chance
	apart   []*record // the imports that are no holders
	damaged *record   // a holder that may be of this sheet, and has lost rows
}

// findShared compares a sheet without keys with each import of its workbook. old is the import of
// the same sheet, or nil.
func (f *importWriter) findShared(
	ctx context.Context, old *record, absent []string,
) (s sharedRows, err error) {
	s.rows = marks{}
	for _, r := range f.workbookImports() {
		pairs, v, err := f.equalRows(ctx, f.file.without(s.rows), r, absent)
		if err != nil {
			return s, err
		}
		same := old != nil && r.Sheet == old.Sheet
		mayBeSame := same || r.Sheet == "" && !f.misses(r, v.Equal)
		left := f.file.rows - s.count
		switch {
		case same && f.misses(r, v.Equal):
			return s, f.readOtherwise(r, noKeyToReplace)
		case !mayBeSame && !f.shares(old, r, v, left):
			s.unsure, s.apart = s.unsure+min(v.Equal, left-s.unsure), append(s.apart, r)
			continue
		case mayBeSame && r.Lost > 0:
			s.damaged = r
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
func (f *importWriter) shares(old, other *record, v overlap.Verdict, left int) bool {
	if v.Equal == 0 || f.src.Overlap == OverlapAllow {
		return false
	}
	contained := v.Equal == left || !f.misses(other, v.Equal)
	return v.Overlaps || v.Distinct && contained || old != nil && old.Partial
}

// mergeSheet is merge for a sheet without keys that has no whole import. old may be nil.
func (f *importWriter) mergeSheet(
	ctx context.Context, old *record, done *Imported,
) (added, repeats *record, err error) {
	s, err := f.findShared(ctx, old, done.Skipped.Absent)
	if err == nil {
		done.Named, err = f.nameShared(ctx, s.holders, done.Skipped.Absent)
	}
	if err != nil {
		return nil, nil, err
	}
	done.Added, done.Unchanged = f.file.rows-s.count, max(0, s.count-done.Named)
	f.warnOfShared(&s)
	staged := f.file.to.record
	switch {
	case done.Added == 0:
		f.c.dropImport(staged.ID)
		return nil, s.holders[0], nil
	case s.damaged != nil:
		added, err = f.c.giveBack(&f.file, s.damaged, done.Added,
			func(n int) bool { return s.rows.has(uint64(n)) })
		return added, nil, err
	case old == nil:
		err = f.checkApart(s.apart)
	}
	if err == nil && s.count > 0 {
		staged.Partial = true
		err = f.file.drop(s.rows)
	}
	if err == nil {
		added, err = f.mergeKeyless(ctx, nil, done)
	}
	if s.unsure > 0 && done.Overlap == "" {
		done.Overlap = fmt.Sprintf("%s: other sheets have the values of %s of this one, perhaps by "+
			"chance, and all are stored; %s", f.src.Name, format.Count(s.unsure, "row"), ifSheetsShare)
	}
	return added, nil, err
}

const ifSheetsShare = "if the sheets share rows, these count twice: delete the workbook's " +
	"imports with choir data delete, and import only sheets that share none"

// nameShared gives the rows of some imports the owners that the sheet has for them. It returns the
// number of these rows.
func (f *importWriter) nameShared(
	ctx context.Context, holders []*record, absent []string,
) (named int, err error) {
	n := f.newNaming(nil, absent)
	for _, n.old = range holders {
		more, err := n.run(ctx)
		if err != nil {
			return 0, err
		}
		named += more
	}
	return named, nil
}

// warnOfShared says that rows are left out. Only equal values have shown them to be the same rows.
func (f *importWriter) warnOfShared(s *sharedRows) {
	if s.foreign == 0 {
		return
	}
	sheet := f.file.to.record.Sheet
	others := slices.DeleteFunc(slices.Clone(s.holders),
		func(r *record) bool { return r.Sheet == sheet })
	cure := "add --allow-overlap"
	if others[0].Sheet == "" {
		cure = deleteFirst(others[0]) + " and --allow-overlap"
	}
	f.warnOfSheet("left out %s of sheet %.40q that the table has from %s; if they are other rows "+
		"with equal values, %s", format.Count(s.foreign, "row"), f.src.CSV.Review.Sheet,
		nameImports(others), cure)
}

// checkKeyedSheet is checkApart for a merged sheet with keys that has no import. It returns an
// import of an unknown sheet that it may repeat, or nil.
func (f *importWriter) checkKeyedSheet(done *Imported) (repeats *record, err error) {
	var apart []*record
	for _, r := range f.workbookImports() {
		switch {
		case r.ByKey && done.Added > 0 && f.misses(r, f.file.rows-done.Added):
			apart = append(apart, r)
		case r.Sheet == "":
			repeats = r
		}
	}
	return repeats, f.checkApart(apart)
}

// checkApart is given the imports whose rows a new sheet does not seem to have. It may still have
// them, if it reads them in another way.
func (f *importWriter) checkApart(apart []*record) error {
	for _, r := range apart {
		if r.Sheet == "" && f.src.Overlap != OverlapAllow {
			return errkind.Of(fmt.Errorf("%s was imported before as %s, from a sheet that is not known; "+
				"sheet %.40q has other rows, or reads those in another way, and then they would count "+
				"twice; to be sure, %s", f.src.Name, r.File, f.src.CSV.Review.Sheet, deleteFirst(r)),
				ErrOverlap)
		}
	}
	at := slices.IndexFunc(apart, func(r *record) bool { return r.Sheet == "" || f.src.rereads(r) })
	if at >= 0 {
		f.warnOfSheet("import %s may have read the workbook with other flags, which can make equal "+
			"rows differ; %s", apart[at].ID, ifSheetsShare)
	}
	return nil
}

func deleteFirst(r *record) string {
	return "run choir data delete " + r.ID + ", then import each sheet that you want with its --sheet"
}

func (f *importWriter) warnOfSheet(text string, args ...any) {
	f.sheetWarnings = append(f.sheetWarnings, f.src.Name+": "+fmt.Sprintf(text, args...))
}
