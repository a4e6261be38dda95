package ingest

import (
	"context"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/table"
)

// restoreLostRows restores rows of an earlier import (`old`) that a repair dropped as damaged. It
// is called when the same file is imported again into a table without key columns. The restored
// rows get their original split and arrival time. It returns the import's record and the number of
// restored rows.
func restoreLostRows(
	ctx context.Context, tx *table.Tx, file *stagedRows, old *engine.ImportRecord,
) (_ *engine.ImportRecord, added int, err error) {
	had, added, err := findSurvivors(ctx, tx, file.each, file.rows, old, everyRow)
	if err != nil {
		return nil, 0, err
	}
	r, err := appendLostRows(tx, file, old, added, func(n int) bool { return had[n] })
	return r, added, err
}

// appendLostRows restores rows that an earlier import (`old`) lost to damage, by copying them from
// the file. `has(n)` reports whether that import still contains row n of the file. `lacks` is the
// number of the file's rows that are missing from the import.
func appendLostRows(
	tx *table.Tx, file *stagedRows, old *engine.ImportRecord, lacks int, has func(n int) bool,
) (*engine.ImportRecord, error) {
	if lacks > old.Lost {
		return nil, fmt.Errorf("cannot restore the lost rows: import %s lost only %s, but this file "+
			"has %d rows that are not in that import; import the file with its original options, or "+
			"delete the import first",
			old.ID, format.Count(old.Lost, "row"), lacks)
	}
	to := tx.AppendTo(old.ID)
	to.Now, to.Import.Lost, to.Report = old.Time.Unix(), 0, file.to.Report
	next := file.numbers()
	err := file.each(func(n int, row schemas.Row) error {
		number := next()
		if has(n) {
			return nil
		}
		_, err := to.AddUnchecked(row, engine.Meta{Part: old.PartOf(number)})
		return err
	})
	tx.DropImport(file.to.Import.ID)
	return to.Import, err
}

// findSurvivors compares incoming rows with an earlier import, some of whose rows were lost through
// damage. For each incoming row, it reports whether the import still contains that row. It also
// returns the number of missing rows.
//
// `rows` is the number of incoming rows. The predicate `counts` selects the stored rows to compare.
func findSurvivors(
	ctx context.Context, tx *table.Tx, each rowSource, rows int, of *engine.ImportRecord,
	counts table.Predicate,
) (had []bool, lacks int, err error) {
	blocks := tx.Base().BlocksOf(of.ID)
	m := &rowMatcher{tx: tx, file: each, blocks: blocks, includes: counts,
		trusts: func(overlap.Verdict) bool { return true }}
	had, lacks = make([]bool, rows), rows
	err = m.run(ctx, func(n, _ uint64) error {
		had[n], lacks = true, lacks-1
		return nil
	})
	return had, lacks, err
}

// restoreLostRows handles a batch that was already stored and has been sent again. If a repair has
// since dropped some of the batch's rows as damaged, it stores those rows again. Otherwise the
// batch is reported as already stored.
func (b *batchWriter) restoreLostRows(ctx context.Context, tx *table.Tx) (err error) {
	if tx.Base().FindImport(func(r *engine.ImportRecord) bool { return r.Lost > 0 }) == nil {
		return nil
	}
	repeated := b.Appended
	if err := b.admit(tx); err != nil {
		return err
	}
	if tx.Schema().Keyed() {
		err = b.merge(ctx, tx)
	} else {
		err = b.addLost(ctx, tx)
	}
	if err != nil || b.Added == 0 {
		b.Appended = repeated
		return err
	}
	b.Already = false
	b.To++
	return tx.Commit()
}

// addLost stores the rows of a resent batch that a repair has dropped as damaged. It is used for
// tables without key columns. Restored rows get their original split and arrival time.
//
// It recognises the batch's surviving rows by their arrival time. That time equals b.firstStored,
// the time at which the batch was first stored, or is one second earlier.
func (b *batchWriter) addLost(ctx context.Context, tx *table.Tx) error {
	own := b.findImport(tx)
	if own == nil || own.Lost == 0 {
		return nil
	}
	each := func(do func(int, schemas.Row) error) (err error) {
		for n := 0; n < len(b.rows) && err == nil; n++ {
			err = do(n, b.rows[n])
		}
		return err
	}
	had, lacks, err := findSurvivors(ctx, tx, each, len(b.rows), own,
		func(_ schemas.Row, m *engine.Meta) bool {
			matches := func(at int64) bool { return at == b.firstStored || at == b.firstStored-1 }
			return matches(m.Arrived) || matches(m.FirstSeen) // maturing moves m.Arrived
		})
	if err != nil || lacks == 0 {
		return err
	}
	to := tx.AppendTo(own.ID)
	to.Now, to.Import.Lost = b.firstStored, max(own.Lost-lacks, 0)
	b.Added, b.Unchanged = lacks, len(b.rows)-lacks
	return each(func(n int, row schemas.Row) error {
		if had[n] {
			return nil
		}
		b.After = append(b.After, row)
		_, err := to.Add(row, engine.Meta{Part: b.part(own, n)})
		return err
	})
}
