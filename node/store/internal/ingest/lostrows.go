package ingest

import (
	"context"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/table"
)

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
	hasher := newRowHasher(tx.Schema(), func(*schemas.Column) bool { return true })
	survivors := map[overlap.Hash]int{}
	isOfBatch := func(at int64) bool { return at == b.firstStored || at == b.firstStored-1 }
	err := tx.EachRow(ctx, tx.Base().BlocksOf(own.ID),
		func(_ *engine.Block, rows *engine.Rows, i int) error {
			// Maturing moves m.Arrived.
			if m := &rows.Meta[i]; isOfBatch(m.Arrived) || isOfBatch(m.FirstSeen) {
				survivors[hasher.hash(rows.Row(i))]++
			}
			return nil
		})
	if err != nil {
		return err
	}
	for n, row := range b.rows {
		if hash := hasher.hash(row.values); survivors[hash] > 0 {
			survivors[hash]--
			b.Unchanged++
			continue
		}
		to := tx.AppendTo(own.ID)
		to.Now = b.firstStored
		to.Import.Lost = max(to.Import.Lost-1, 0)
		m := engine.Meta{Part: b.part(own, n), Aliases: row.meta.Aliases}
		engine.SetOrigin(&m, engine.NewOrigin(b.src.source()))
		if _, err := to.Add(row.values, m); err != nil {
			return err
		}
		b.Added++
		b.After = append(b.After, row.values)
	}
	return nil
}
