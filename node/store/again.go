package store

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"choir.example/model/data"
	"choir.example/node/store/internal/overlap"
)

// The same bytes are the same rows only if they are read in the same way. So a known file that
// comes with other settings is read again, and compared with what its import has stored.

// readWith says with which settings a file was read. It is zero without any, and for the imports of
// earlier releases.
type readWith struct {
	Settings string `json:"settings,omitempty"` // a digest, because they may name values
	Sheet    string `json:"sheet,omitempty"`    // a digest too
}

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
	if how.Sheet != "" {
		w.Sheet = short(how.Sheet)
	}
	return w
}

// rereads reports whether the source has settings that an import of the same bytes did not have.
func (src *Source) rereads(old *record) bool {
	w := src.readWith()
	return w != readWith{} && w != old.readWith
}

// importOf returns the import of a file, or nil. Of a workbook it prefers that of the same sheet.
func (st *state) importOf(digest string, src *Source) *record {
	sheet := src.readWith().Sheet
	same := st.importWhere(func(r *record) bool { return r.Digest == digest && r.Sheet == sheet })
	return cmp.Or(same, st.byDigest(digest))
}

// otherSheet reports whether the file may be another sheet of the workbook of an import. An import
// without a sheet has read the only one, or is of an earlier release.
func (f *importWriter) otherSheet(old *record) bool {
	sheet := f.src.readWith().Sheet
	return sheet != "" && old.Sheet != "" && sheet != old.Sheet
}

// misses reports whether an import has more rows than the file has found again or has left out.
func (f *importWriter) misses(old *record, found int) bool {
	return found+f.gate.Expired+f.gate.Blocked < old.Rows
}

// readsOtherwise reports whether a file without keys now has other rows than its import.
func (f *importWriter) readsOtherwise(
	ctx context.Context, old *record, read data.Skipped,
) (bool, error) {
	c := f.c
	blocks := slices.DeleteFunc(slices.Clone(c.base.state.blocks),
		func(b *block) bool { return b.owner != old.ID })
	filled := make([]bool, c.shape.width()) // the table may have gained columns since
	err := c.eachRow(ctx, blocks, func(_ *block, rows *Batch, i int) error {
		for at, x := range rows.Row(i) {
			filled[at] = filled[at] || !math.IsNaN(x)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	found := 0
	m := &matching{c: c, file: f.file.each, blocks: blocks, counts: everyRow,
		skips:  func(column *data.Column) bool { return !filled[c.shape.columns[column.Name][0]] },
		trusts: func(overlap.Verdict) bool { return true }}
	err = m.run(ctx, func(_, _ uint64) error {
		found++
		return nil
	})
	mayHaveMore := read.Rows < old.Skipped || f.otherSheet(old)
	return f.misses(old, found) || mayHaveMore && found < f.file.rows, err
}

// earlierImport returns the import that the file repeats, or nil. It is an error if the file has
// other rows now, and no keys by which they could replace the stored ones.
func (f *importWriter) earlierImport(
	ctx context.Context, digest string, read data.Skipped,
) (*record, error) {
	old := f.c.base.state.importOf(digest, &f.src)
	if old == nil || f.keyed != nil || old.Lost > 0 && !f.otherSheet(old) || !f.src.rereads(old) {
		return old, nil
	}
	switch other, err := f.readsOtherwise(ctx, old, read); {
	case err != nil || !other:
		return old, err
	case f.otherSheet(old):
		return nil, nil
	}
	return nil, f.readOtherwise(old, "other rows, and the table has no key by which to replace them")
}

// checkKeysAgain returns an error if the settings give a known file other keys, so that its rows
// would stand beside those that they are to correct.
func (f *importWriter) checkKeysAgain(old *record, done *Imported) error {
	if old == nil || !old.ByKey || !f.src.rereads(old) || f.otherSheet(old) {
		return nil
	}
	if done.Added > 0 && f.misses(old, f.file.rows-done.Added) {
		return f.readOtherwise(old, "other keys, so its rows would count twice")
	}
	f.c.ownImport(old.ID).readWith = f.src.readWith()
	return nil
}

func (f *importWriter) readOtherwise(old *record, how string) error {
	again := "import it again with these flags"
	if f.src.CSV.Sheet != "" && old.Sheet == "" {
		again = "import each sheet that you want with its --sheet and flags"
	}
	return fmt.Errorf("%s was imported before as %s; with these flags it has %s; run "+
		"choir data delete %s, then %s", f.src.Name, old.File, how, old.ID, again)
}
