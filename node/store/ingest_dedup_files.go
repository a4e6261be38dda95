package store

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/node/store/internal/overlap"
)

// The same bytes are the same rows only if they are read in the same way. So a known file that
// comes with other settings is read again, and compared with what its import has stored.

func (src *Source) readWith() (w readWith) {
	short := func(v any) string {
		sum := sha256.Sum256(fmt.Appendf(nil, "%q", v))
		return fmt.Sprintf("%x", sum[:6])
	}
	how := &src.CSV
	if src.Unrelated { // its settings are not the owner's
		return w
	}
	all := [...]string{how.Numbers, "", "", how.Dates, how.Zone, how.Missing, how.Positive,
		how.Encoding}
	if how.DecimalComma {
		all[0] = data.NumbersComma
	}
	if how.Separator != 0 {
		all[1] = string(how.Separator)
	}
	if src.Positive != 0 {
		all[2] = fmt.Sprint(src.Positive)
	}
	if all != [len(all)]string{} {
		w.Settings = short(all)
	}
	if read := how.Review; read != nil && read.Sheet != "" && !read.OnlySheet {
		w.Sheet = short(read.Sheet)
	}
	return w
}

// rereads reports whether the source has settings that an import of the same bytes did not have.
func (src *Source) rereads(old *record) bool {
	settings := src.readWith().Settings
	return settings != "" && settings != old.Settings
}

// importOf returns the import of a file, or nil. Of a workbook it is that of the same sheet.
func (st *state) importOf(digest string, src *Source) *record {
	sheet := src.readWith().Sheet
	return st.importWhere(func(r *record) bool {
		return r.Digest == digest && (sheet == "" || r.Sheet == sheet)
	})
}

// whole reports whether an import has got all rows of its file, and damage has taken none.
func (r *record) whole() bool { return r != nil && r.Lost == 0 && !r.Partial }

// repeated returns the import to which reading the source again would add nothing, or nil.
func (st *state) repeated(digest string, src *Source) *Import {
	if r := st.importOf(digest, src); r.whole() && !src.rereads(r) {
		return &r.Import
	}
	return nil
}

// misses reports whether an import has more rows than the file has found again or has left out.
func (f *importWriter) misses(old *record, found int) bool {
	return found+f.gate.Expired+f.gate.Blocked < old.Rows
}

// equalRows pairs the rows of a file without keys with equal rows of an import. It returns the
// numbers of the former.
func (f *importWriter) equalRows(
	ctx context.Context, file arriving, old *record, absent []string,
) (pairs marks, v overlap.Verdict, err error) {
	c := f.c
	blocks := slices.DeleteFunc(slices.Clone(c.base.state.blocks),
		func(b *block) bool { return b.owner != old.ID })
	filled := make([]bool, c.shape.width()) // the table may have gained columns since
	err = c.eachRow(ctx, blocks, func(_ *block, rows *Batch, i int) error {
		for at, x := range rows.Row(i) {
			filled[at] = filled[at] || !math.IsNaN(x)
		}
		return nil
	})
	if err != nil {
		return nil, v, err
	}
	m := &matching{c: c, file: file, absent: absent, blocks: blocks, counts: everyRow,
		skips:  func(column *schemas.Column) bool { return !filled[c.shape.columns[column.Name][0]] },
		trusts: func(overlap.Verdict) bool { return true }}
	pairs, found := marks{}, 0
	err = m.run(ctx, func(n, _ uint64) error {
		pairs.add(n)
		found++
		return nil
	})
	if err != nil {
		return nil, v, err
	}
	v = m.verdicts[m.importNumbers()[old.ID]]
	v.Equal = found
	return pairs, v, nil
}

// checkRowsAgain returns an error if the settings give a known file without keys other rows, which
// cannot replace the stored ones. old may be nil.
func (f *importWriter) checkRowsAgain(ctx context.Context, old *record, read data.Skipped) error {
	if old == nil || !f.src.rereads(old) {
		return nil
	}
	_, v, err := f.equalRows(ctx, f.file.each, old, nil)
	if err == nil && (f.misses(old, v.Equal) || read.Rows < old.Skipped && v.Equal < f.file.rows) {
		return f.readOtherwise(old, noKeyToReplace)
	}
	return err
}

const noKeyToReplace = "other rows, and the table has no key by which to replace them"

// checkKeysAgain returns an error if the settings, or what the table remembers, give a known file
// other keys, so that its rows would stand beside those that they are to correct.
func (f *importWriter) checkKeysAgain(old *record, done *Imported) error {
	if old == nil || !old.ByKey || !f.src.rereads(old) && !f.keysHaveForms() {
		return nil
	}
	if done.Added > 0 && f.misses(old, f.file.rows-done.Added) {
		return f.readOtherwise(old, "other keys, so its rows would count twice")
	}
	if f.src.rereads(old) {
		f.c.ownImport(old.ID).readWith = f.src.readWith()
	}
	return nil
}

func (f *importWriter) readOtherwise(old *record, how string) error {
	why, again := "with these flags", " with these flags"
	if !f.src.rereads(old) {
		why, again = "as the table reads files now,", ""
	}
	err := fmt.Errorf("%s was imported before as %s; %s it has %s; run choir data delete %s, then "+
		"import it again%s", f.src.Name, old.File, why, how, old.ID, again)
	return usererr.WithKind(err, importlog.ImportedBefore)
}
