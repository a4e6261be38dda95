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
	batch  engine.Rows

	read int // number of rows read, including expired and blocked rows
	// This bit set has one bit per row read. A row's bit is set if the row was kept, and clear if
	// it had expired or was blocked by a tombstone.
	admitted []uint64
}

// count records that another row of the file was read. `admitted` is false if the row was skipped
// because it had expired or matched a tombstone.
func (f *stagedRows) count(admitted bool) {
	if f.read%64 == 0 {
		f.admitted = append(f.admitted, 0)
	}
	if admitted {
		f.admitted[f.read/64] |= 1 << (f.read % 64)
	}
	f.read++
}

// numbers returns an iterator over the positions of the staged rows in the file, counting from 1. A
// row's split depends on its position. Rows that were skipped as expired or blocked are therefore
// counted too, so that an erasure or expiry does not change the split of any other row.
func (f *stagedRows) numbers() func() int {
	n := 0
	return func() int {
		for f.admitted[n/64]>>(n%64)&1 == 0 {
			n++
		}
		n++
		return n
	}
}

func (f *stagedRows) add(row schemas.Row, part engine.Part) error {
	place, err := f.to.Add(row, engine.Meta{Part: part})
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

// row returns row n. The result is valid until the next call.
func (f *stagedRows) row(n int) (schemas.Row, error) {
	place, i := f.find(n)
	if f.batch.Place() != place {
		if err := f.tx.Read(place, &f.batch); err != nil {
			return nil, err
		}
	}
	return f.batch.Row(i), nil
}

func (f *stagedRows) each(each func(n int, row schemas.Row) error) error {
	for n := range f.rows {
		row, err := f.row(n)
		if err == nil {
			err = each(n, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// without returns an iterator over the staged rows that skips the row numbers in the given set.
func (f *stagedRows) without(marked bitset) rowSource {
	return func(each func(n int, row schemas.Row) error) error {
		return f.each(func(n int, row schemas.Row) error {
			if marked.has(uint64(n)) {
				return nil
			}
			return each(n, row)
		})
	}
}

// newCopy starts an empty import that is otherwise like the staged one.
func (f *stagedRows) newCopy() *engine.Appender {
	own := *f.to.Import
	own.ID = f.tx.NewImportID()
	a := f.tx.AddImport(own)
	a.Now, a.Report = f.to.Now, f.to.Report
	return a
}

// drop removes the staged rows whose numbers are in the given set.
func (f *stagedRows) drop(marked bitset) error {
	left := stagedRows{tx: f.tx, to: f.to}
	var rows engine.Rows
	for k, place := range f.places {
		if err := f.tx.Read(place, &rows); err != nil {
			return err
		}
		rows.DeleteFunc(func(i int) bool { return marked.has(uint64(f.starts[k] + i)) })
		if err := f.tx.Rewrite(&rows); err != nil {
			return err
		}
		if rows.Len() > 0 {
			left.places, left.starts = append(left.places, place), append(left.starts, left.rows)
			left.rows += rows.Len()
		}
	}
	*f = left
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
	for _, place := range f.places {
		if b := f.tx.Block(place); b.AllAssigned() && b.Waiting() == 0 {
			for range b.Len() {
				number()
			}
			continue
		}
		if err := cmp.Or(ctx.Err(), f.tx.Read(place, &rows)); err != nil {
			return err
		}
		for i := range rows.Meta {
			m, n := &rows.Meta[i], number()
			if m.Part == "" {
				m.Part = f.to.Import.PartOf(n)
			}
			f.to.Report.Add(rows.Row(i), m)
		}
		if err := f.tx.Rewrite(&rows); err != nil {
			return err
		}
	}
	return nil
}
