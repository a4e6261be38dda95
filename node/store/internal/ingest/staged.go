package ingest

import (
	"cmp"
	"context"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// stagedRows holds the rows of a file in the blocks of an uncommitted import.
type stagedRows struct {
	tx     *table.Tx
	to     *engine.Appender
	rows   int
	places []uint64 // sequence number of each block
	starts []int    // 0-based number of each block's first row
	// batch caches the block that starts with row cachedFrom.
	batch      engine.Rows
	cachedFrom int

	read int // number of rows read, including expired and blocked rows
	// This bit set has one bit per row read. A row's bit is set if the row was kept, and clear if
	// it had expired or was blocked by a tombstone.
	admitted bitset
}

// count records that another row of the file was read. `admitted` is false if the row was skipped
// because it had expired or matched a tombstone.
func (f *stagedRows) count(admitted bool) {
	if admitted {
		f.admitted.add(f.read)
	}
	f.read++
}

// numbers returns a function that gives the position of a staged row in the file, counting from 1.
// It must be called in ascending order. A row's split depends on its position. Rows that were
// skipped as expired or blocked are therefore counted too, so that they do not change the split of
// any other row.
func (f *stagedRows) numbers() func(n int) int {
	position := 0
	next := 0 // the first staged row after `position`
	return func(n int) int {
		for ; next <= n; position++ {
			if f.admitted.has(position) {
				next++
			}
		}
		return position
	}
}

func (f *stagedRows) add(row schemas.Row, m engine.Meta) error {
	if err := schemas.CheckStored(f.tx.Schema(), row); err != nil {
		return err
	}
	return f.addUnchecked(row, m)
}

func (f *stagedRows) addUnchecked(row schemas.Row, m engine.Meta) error {
	place, err := f.to.AddUnchecked(row, m)
	if n := len(f.places); n == 0 || f.places[n-1] != place {
		f.places, f.starts = append(f.places, place), append(f.starts, f.rows)
	}
	f.rows++
	return err
}

// find returns the sequence number of the block that holds row n, and the row's index in that
// block.
func (f *stagedRows) find(n int) (place uint64, i int) {
	at, first := slices.BinarySearch(f.starts, n)
	if !first {
		at--
	}
	return f.places[at], n - f.starts[at]
}

// row returns row n. The results are valid until the next call.
func (f *stagedRows) row(n int) (schemas.Row, *engine.Meta, error) {
	if n < f.cachedFrom || n >= f.cachedFrom+f.batch.Len() {
		place, i := f.find(n)
		if err := f.tx.Read(place, &f.batch); err != nil {
			return nil, nil, err
		}
		f.cachedFrom = n - i
	}
	return f.batch.Row(n - f.cachedFrom), &f.batch.Meta[n-f.cachedFrom], nil
}

// newCopy starts an empty import that is otherwise like the staged one.
func (f *stagedRows) newCopy() *engine.Appender {
	own := *f.to.Import
	own.ID = f.tx.NewImportID()
	a := f.tx.AddImport(own)
	a.Now, a.Report = f.to.Now, f.to.Report
	return a
}

// reverse stages the rows again in the opposite order. All later steps then see a newest-first log
// as if it had been exported oldest first.
func (f *stagedRows) reverse(ctx context.Context) error {
	if err := f.to.Close(); err != nil {
		return err
	}
	turned := stagedRows{tx: f.tx, to: f.newCopy()}
	for position := f.read - 1; position >= 0; position-- {
		turned.count(f.admitted.has(position))
	}
	for n := f.rows - 1; n >= 0; n-- {
		row, m, err := f.row(n)
		if err == nil {
			err = cmp.Or(ctx.Err(), turned.addUnchecked(row, *m))
		}
		if err != nil {
			return err
		}
	}
	f.tx.DropImport(f.to.Import.ID)
	*f = turned
	return nil
}

// finish sets the metadata that depends on the whole file. It assigns a split to each row that has
// none, based on the file's digest and the row's position. It also decides which rows wait for their
// outcome. No rows can be added afterwards.
func (f *stagedRows) finish(ctx context.Context) error {
	if err := f.to.Close(); err != nil {
		return err
	}
	var rows engine.Rows
	number := f.numbers()
	for k, place := range f.places {
		if b := f.tx.Block(place); b.AllAssigned() && b.Waiting() == 0 {
			continue
		}
		if err := cmp.Or(ctx.Err(), f.tx.Read(place, &rows)); err != nil {
			return err
		}
		for i := range rows.Meta {
			m := &rows.Meta[i]
			if m.Part == "" {
				m.Part = f.to.Import.PartOf(number(f.starts[k] + i))
			}
			f.to.Report.Add(rows.Row(i), m)
		}
		if err := f.tx.Rewrite(&rows); err != nil {
			return err
		}
	}
	return nil
}
