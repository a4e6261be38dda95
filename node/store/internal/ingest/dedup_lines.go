package ingest

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// mergeLines merges a staged file into a table with Schema.ReplaceGroups. It is an upsert in which
// linePairs takes the place of the key index. `old` is the earlier import of the same file, or nil.
// The result is the import that holds the new rows, or nil. The transaction must hold the lock.
func (f *fileWriter) mergeLines(
	ctx context.Context, old *engine.ImportRecord, done *Imported,
) (_ *engine.ImportRecord, err error) {
	tx, u, absent := f.tx, f.upsert, done.Skipped.Absent
	if len(tx.Base().Blocks) == 0 {
		return f.file.to.Import, markColumnsAdded(tx, absent)
	}
	p := &linePairs{pairs: tx.NewSorter(), obsolete: tx.NewSorter(), known: bitset{},
		paired: bitset{}, items: tx.Schema().LabelColumn().Kind == schemas.ID,
		events: schemas.IsEventLog(tx.Schema()), blocks: f.period.candidates(tx.Base().InOrder())}
	defer p.reset()
	filled, err := f.backfillTexts(ctx, old, absent, p.paired)
	if err == nil {
		err = p.find(ctx, &f.file, absent, old != nil)
	}
	if err == nil && !p.events {
		// Only unpaired rows may supply an owner, or guests would get those of similar rows.
		backfill := f.newOwnerBackfill(old, absent)
		backfill.paired = p.paired
		done.Named, err = backfill.run(ctx)
	}
	if err == nil && done.Named > 0 {
		p.reset()
		err = p.find(ctx, &f.file, absent, old != nil)
	}
	if err != nil {
		return nil, err
	}
	if done.Overlap, err = f.checkUnpaired(ctx, p, absent); err != nil {
		return nil, err
	}
	done.PartialGroups, done.Removed, u.row = p.partial, p.obsolete.Len(), f.file.row
	u.reusedGroups = p.validateGroups(tx.Schema())
	if err := u.applyPairs(ctx, p); err != nil {
		return nil, err
	}
	done.Added, done.Replaced = u.newRows(), u.counts.replaced+filled
	done.Unchanged = max(0, u.counts.unchanged-done.Named-filled)
	if old != nil && done.Added > 0 && f.missesRowsOf(old, f.file.rows-done.Added) {
		return nil, f.reimportError(old, noKeyToReplace)
	}
	added, err := f.keepNewLines()
	if err == nil && done.Removed > 0 {
		_, err = tx.NewPass(ctx).RemoveRows(
			func(_ schemas.Row, m *engine.Meta) bool { return m.Hidden&table.HiddenObsolete != 0 })
	}
	return added, cmp.Or(err, markColumnsAdded(tx, absent))
}

// checkUnpaired is checkOverlap for the rows that may be stored twice despite the pairing.
func (f *fileWriter) checkUnpaired(
	ctx context.Context, p *linePairs, absent []string,
) (string, error) {
	if p.events { // an event that differs from the stored ones is another event
		return "", nil
	}
	p.known.addAll(p.paired)
	text, err := checkOverlap(ctx, f.tx, &f.file, p.known, absent, &f.src)
	if err != nil || p.ambiguous == 0 {
		return text, err
	}
	warning := fmt.Sprintf("%s has %s with the time of a stored row but other values. Without a key "+
		"or group, a changed row is stored twice, and equal rows of different files count as one",
		f.src.Name, format.Count(p.ambiguous, "row"))
	if f.src.Overlap == OverlapRefuse {
		if _, err := checkOverlap(ctx, f.tx, &f.file, nil, absent, &f.src); err != nil {
			return "", fmt.Errorf("%s. %w", warning, err)
		}
	}
	return warning + "; " + cmp.Or(text, "if either matters, give the table a key"), nil
}

// validateGroups returns a warning if the group numbers seem to name other orders than the stored
// ones: most groups have no line in common with them, and many also have fewer lines.
func (p *linePairs) validateGroups(s *schemas.Schema) []validate.Warning {
	const minGroups, groupsPerLine = 10, 10
	if p.unrelated < minGroups || p.unrelated <= p.related || groupsPerLine*p.surplus < p.unrelated {
		return nil
	}
	return []validate.Warning{{Kind: validate.Keys, Level: validate.Likely,
		Column: s.Columns[schemas.GroupIndex(s)].Name,
		Message: fmt.Sprintf("the file would replace %s with different lines; the numbers may restart in "+
			"each file", format.Count(p.unrelated, "stored group")),
		Hint: "if these are other orders, remove replaceGroups from the schema file, and run choir data " +
			"schema FILE"}}
}

// applyPairs compares and replaces the paired rows as match does, and marks the obsolete ones.
func (u *upsert) applyPairs(ctx context.Context, p *linePairs) error {
	u.corrections, u.now = newCorrections(u.tx), u.tx.Now().Unix()
	// Sort each incoming row's record just before its pair. Then collect the pairs with the obsolete
	// rows, as (stored row, incoming row + 1, hash, absent columns).
	err := u.byKey.Each(func(r *sorter.Record) error {
		return p.pairs.Add(sorter.Record{r[1], 0, r[2], r[4]})
	})
	var own sorter.Record
	err = cmp.Or(err, p.pairs.Each(func(r *sorter.Record) error {
		if r[1] == 0 {
			own = *r
			return nil
		}
		return p.obsolete.Add(sorter.Record{r[1], r[0] + 1, own[2], own[3]})
	}))
	if err == nil {
		err = u.editStored(ctx, p.obsolete)
	}
	for n := range u.byKey.Len() {
		if p.paired.has(uint64(n)) && !u.isMatched(n) {
			u.setMatched(n)
			u.counts.unchanged++
		}
	}
	return err
}

// editStored applies the records that applyPairs has collected, one block at a time.
func (u *upsert) editStored(ctx context.Context, edits *sorter.Sorter) error {
	var rows engine.Rows
	var changed bool
	flush := func(replace bool) (err error) {
		if changed {
			changed, err = false, u.tx.Rewrite(&rows)
		}
		if err == nil && replace {
			err = u.replace(false)
		}
		return err
	}
	err := edits.Each(func(r *sorter.Record) error {
		if place := r[0] >> 16; place != rows.Place() {
			if err := cmp.Or(ctx.Err(), flush(u.full()), u.tx.Read(place, &rows)); err != nil {
				return err
			}
		}
		i := int(r[0] & 0xffff)
		if r[1] == 0 {
			rows.Meta[i].Hidden, changed = table.HiddenObsolete, true
		} else if u.compareRow(&rows, i, int(r[1]-1), r[2], r[3]) {
			changed = true
		}
		return nil
	})
	if err != nil {
		return err
	}
	return flush(true)
}

// keepNewLines returns an import that holds the unmatched rows in full blocks, or nil if there are
// none.
func (f *fileWriter) keepNewLines() (*engine.ImportRecord, error) {
	u, staged := f.upsert, f.file.to
	if u.newRows() == f.file.rows {
		return staged.Import, nil
	}
	defer f.tx.DropImport(staged.Import.ID)
	if u.newRows() == 0 {
		return nil, nil
	}
	a := f.file.newCopy()
	return a.Import, u.eachNewRow(func(n int, row schemas.Row) error {
		u.changed.add(n, row)
		_, i := f.file.find(n)
		_, err := a.AddUnchecked(row, engine.Meta{Part: f.file.batch.Meta[i].Part})
		return err
	})
}
