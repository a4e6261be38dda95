package ingest

import (
	"crypto/sha256"
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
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
	if how.Review != nil {
		w.Zone = how.Review.Zone
		w.Clocks = how.Review.Clocks
		w.OnlyDates = how.Review.OnlyDates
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

// meetEarlier prepares the planner for a file that was imported before.
func (p *planner) meetEarlier(earlier *engine.ImportRecord) {
	p.earlier = earlier
	p.holder = earlier.Order
	p.repeat = !p.src.Replace && !p.src.hasNewSettings(earlier) &&
		(p.src.Exports == "" || p.src.Exports == p.sources.Exports[p.source])
}

// rowsOfEarlier counts the stored rows that the earlier import of the file contained, and those
// among them that belong to another source.
func (p *planner) rowsOfEarlier() (rows, foreign int) {
	st := p.tx.Base()
	imports := engine.ImportsByID(st.Imports)
	for _, b := range st.Blocks {
		for origin, n := range b.Origins() {
			if !p.provenanceOf(origin, imports[b.ImportID]).inSameFile {
				continue
			}
			rows += n
			if !p.meetsSource(origin.Source()) {
				foreign += n
			}
		}
	}
	return rows, foreign
}

// checkSameSource refuses a file that was imported before under another source, because its rows
// would be stored for both.
func (p *planner) checkSameSource() error {
	if p.earlier == nil {
		return nil
	}
	if _, foreign := p.rowsOfEarlier(); foreign == 0 {
		return nil
	}
	return p.refuseRepeat("for another source")
}

func (p *planner) refuseRepeat(why string) error {
	err := p.refuse(importlog.ImportedBefore, "was already imported as %s, %s", p.earlier.File, why)
	return usererr.WithHint(err, "run choir data delete "+p.earlier.ID+", then import it again")
}

// checkSourceNamed refuses a file without a source if all earlier files had one, because it is
// probably a further file of one of them.
func (p *planner) checkSourceNamed() error {
	if p.source != records.DefaultSource || p.earlier != nil {
		return nil
	}
	var named *engine.ImportRecord
	for _, r := range p.tx.Base().Imports {
		switch {
		case r.Open || r.Feedback:
		case r.Source == "":
			return nil
		default:
			named = r
		}
	}
	if named == nil {
		return nil
	}
	err := p.refuse(ErrUnnamedSource, "names no source, but all earlier files do, such as %q",
		named.Source)
	return usererr.WithHint(err, "pass --source with the name of the file's till or system")
}

// checkSameRows refuses a file that was imported before, and now yields rows that are not
// recognised as versions of those. Its format options, or the table's, must have changed.
func (p *planner) checkSameRows() error {
	if p.earlier == nil || p.fresh == 0 || p.meetsAllOfEarlier() {
		return nil
	}
	why := "with the table's current format options"
	if p.src.hasNewSettings(p.earlier) {
		why = "with these flags"
	}
	return p.refuseRepeat("but " + why + " it yields other rows, which cannot replace the " +
		"stored ones")
}

// meetsAllOfEarlier reports whether the file accounts for as many rows as its earlier import has.
func (p *planner) meetsAllOfEarlier() bool {
	rows, _ := p.rowsOfEarlier()
	return p.pairs+p.in.total()-p.in.count+p.gate.Expired+p.removed.count() >= rows
}

// dropRemovedSince keeps a repeated file from bringing back the rows that a later file has removed.
func (p *planner) dropRemovedSince() error {
	if !p.repeat || p.earlier == nil || p.earlier.Lost > 0 {
		return nil
	}
	remover := p.tx.Base().FindImport(func(r *engine.ImportRecord) bool {
		return r.Order != p.earlier.Order && r.RemovedBefore > p.earlier.Order &&
			records.SourceOf(r.Source) == p.source
	})
	// Before version 7, a file replaced lines in place, and left no record of that.
	replaced := !p.earlier.Sourced && p.tx.Schema().ReplaceGroups && !p.meetsAllOfEarlier()
	if remover == nil && !replaced {
		return nil
	}
	return p.eachFresh(func(n int, _ schemas.Row, _ *engine.Meta) error {
		p.settle(n)
		return nil
	})
}
