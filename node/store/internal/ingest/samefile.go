package ingest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
)

// readSettings returns digests of the source's format options and sheet name. The digests are used
// to detect that a file is being imported again with different options. Different options can
// produce different rows, so the file is then read again and compared with its earlier import.
func (src *Source) readSettings() (w engine.ReadSettings) {
	short := func(v any) string {
		sum := sha256.Sum256(fmt.Appendf(nil, "%q", v))
		return fmt.Sprintf("%x", sum[:6])
	}
	how := &src.CSV
	// Record no format options if the source has a different format from the table's usual files.
	// The node owner did not choose the options for such a source.
	if src.Unrelated {
		return w
	}
	all := [...]string{how.Numbers, "", "", how.Dates, how.Zone, how.Missing, how.Positive,
		how.Encoding}
	if how.DecimalComma {
		all[0] = dialects.NumbersComma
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

// hasNewSettings reports whether a file is being imported again with different format options. It
// compares the source's options with those of the earlier import (old). It returns false if the
// source specifies no options.
func (src *Source) hasNewSettings(old *engine.ImportRecord) bool {
	settings := src.readSettings().Settings
	return settings != "" && settings != old.Settings
}

// importOfFile returns the earlier import of the file with this digest, or nil. For a workbook, the
// sheet must match too.
func importOfFile(st *engine.State, digest string, src *Source) *engine.ImportRecord {
	sheet := src.readSettings().Sheet
	return st.FindImport(func(r *engine.ImportRecord) bool {
		return r.Digest == digest && (sheet == "" || r.Sheet == sheet)
	})
}

// isComplete reports whether an import stored all rows of its file and has lost none to damage.
func isComplete(r *engine.ImportRecord) bool { return r != nil && r.Lost == 0 && !r.Partial }

// repeatedImport returns an earlier import of the same file, or nil if the file must be read. The
// earlier import must be complete, and the format options must not have changed since.
func repeatedImport(st *engine.State, digest string, src *Source) *engine.Import {
	if r := importOfFile(st, digest, src); isComplete(r) && !src.hasNewSettings(r) {
		return &r.Import
	}
	return nil
}

// missesRowsOf reports whether the file certainly lacks some rows of an earlier import (old).
// `found` is the number of rows in the file that match that import. Rows that were skipped as
// expired or erased are counted as matches too.
func (f *fileWriter) missesRowsOf(old *engine.ImportRecord, found int) bool {
	return found+f.gate.Expired+f.gate.Blocked < old.Rows
}

// equalRows compares the rows of a file with those of an earlier import (old), by value rather than
// by key. It returns the positions of the file's rows that also occur in that import.
func (f *fileWriter) equalRows(
	ctx context.Context, file rowSource, old *engine.ImportRecord, absent []string,
) (pairs bitset, v overlap.Verdict, err error) {
	tx := f.tx
	blocks := tx.Base().BlocksOf(old.ID)
	// The table may have gained columns since the earlier import. Find the columns in which that
	// import has values, so that only those columns are compared.
	filled := make([]bool, tx.Shape().Width())
	err = tx.EachRow(ctx, blocks, func(_ *engine.Block, rows *engine.Rows, i int) error {
		for at, x := range rows.Row(i) {
			filled[at] = filled[at] || !math.IsNaN(x)
		}
		return nil
	})
	if err != nil {
		return nil, v, err
	}
	m := &rowMatcher{tx: tx, file: file, absent: absent, blocks: blocks, includes: everyRow,
		skips: func(column *schemas.Column) bool {
			return !filled[tx.Shape().Columns[column.Name][0]]
		},
		trusts: func(overlap.Verdict) bool { return true }}
	pairs, found := bitset{}, 0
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

// checkReimportedRows checks a file that is imported again into a table without a key column. It
// returns an error if new format options change the file's rows. Without a key column, the changed
// rows could not replace the stored ones. The earlier import (`old`) may be nil.
func (f *fileWriter) checkReimportedRows(
	ctx context.Context, old *engine.ImportRecord, read validate.Skipped,
) error {
	if old == nil || !f.src.hasNewSettings(old) {
		return nil
	}
	_, v, err := f.equalRows(ctx, f.file.each, old, nil)
	if err == nil &&
		(f.missesRowsOf(old, v.Equal) || read.Rows < old.Skipped && v.Equal < f.file.rows) {
		return f.reimportError(old, noKeyToReplace)
	}
	return err
}

const noKeyToReplace = "different rows, which cannot replace the stored rows because the table " +
	"has no key"

// checkReimportedKeys checks a file that is imported again into a table with a key column. It
// returns an error if new format options change the values in that column. The file's rows would
// then be added a second time, instead of replacing the stored rows. The new options may come from
// this import or from the table's saved options.
func (f *fileWriter) checkReimportedKeys(old *engine.ImportRecord, done *Imported) error {
	if old == nil || !old.ByKey || !f.src.hasNewSettings(old) && !f.keysDependOnFormat() {
		return nil
	}
	if done.Added > 0 && f.missesRowsOf(old, f.file.rows-done.Added) {
		return f.reimportError(old, "different keys, so its rows would be stored twice")
	}
	if f.src.hasNewSettings(old) {
		f.tx.EditImport(old.ID).ReadSettings = f.src.readSettings()
	}
	return nil
}

func (f *fileWriter) reimportError(old *engine.ImportRecord, how string) error {
	why, again := "with these flags", " with these flags"
	if !f.src.hasNewSettings(old) {
		why, again = "with the table's current format options", ""
	}
	err := fmt.Errorf("%s was already imported as %s, but %s the file produces %s; run choir data "+
		"delete %s, then import it again%s", f.src.Name, old.File, why, how, old.ID, again)
	return usererr.WithKind(err, importlog.ImportedBefore)
}
