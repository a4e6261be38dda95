package ingest

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// Incoming rows are parsed without holding the table's edit lock. Their new categories, ids and
// ranges are collected in a growth.Growth, which has its own copy of the schema. In the meantime
// other writers may change the table's vocabulary, and some incoming rows may be dropped as expired
// or blocked by a tombstone. Once the lock is held, the remaining rows are therefore converted to
// the table's current schema. The schema changes that they need are committed together with them.

// growSchema extends the table's schema with the new categories, ids and ranges that occur in the
// rows. It converts the rows to the extended schema in place. The rows must have been parsed with
// g.Schema(), and expired or blocked rows must already have been removed. The transaction must hold
// the table's edit lock.
func growSchema(tx *table.Tx, g *growth.Growth, rows []schemas.Row) (growth.Grown, error) {
	return rebaseGrowth(tx, g, func(adopt func(schemas.Row) error) (err error) {
		for i := 0; i < len(rows) && err == nil; i++ {
			err = adopt(rows[i])
		}
		return err
	})
}

// rebaseGrowth is like growSchema, but takes an iterator (`each`) instead of a slice of rows. The
// iterator must pass every row to the `adopt` function, which converts the row. If no conversion is
// needed, the iterator is not called.
func rebaseGrowth(
	tx *table.Tx, g *growth.Growth, each func(adopt func(schemas.Row) error) error,
) (growth.Grown, error) {
	tx.UseSchema(tx.Base().Schema)
	next, adopt, err := g.Rebase(tx.Schema())
	if err == nil && (g.Changed() || g.Outdated(tx.Schema())) {
		err = each(adopt)
	}
	if err != nil {
		return nil, err
	}
	return applySchemaGrowth(tx, next)
}

// applySchemaGrowth makes g.Schema() the table's schema when the transaction commits. That schema
// must be an extension of the table's current schema.
func applySchemaGrowth(tx *table.Tx, g *growth.Growth) (growth.Grown, error) {
	tx.UseSchema(tx.Base().Schema)
	if g.Changed() {
		if err := growth.Finish(g); err != nil {
			return nil, fmt.Errorf("extend schema: %w", err)
		}
		tx.SetSchema(g.Schema())
	}
	return g.Grown(), nil
}

// grow is like growSchema for the admitted rows of a batch.
func (b *batchWriter) grow(tx *table.Tx) (growth.Grown, error) {
	if growth.StartedFrom(b.growth, tx.Base().Schema) && len(b.rows) == b.parsed {
		return applySchemaGrowth(tx, b.growth)
	}
	rows := make([]schemas.Row, len(b.rows))
	for n := range b.rows {
		rows[n] = b.rows[n].values
	}
	return growSchema(tx, b.growth, rows)
}

// grow extends the table's schema with the new categories, ids and ranges that occur in the file.
// The transaction must hold the table's edit lock.
func (f *fileWriter) grow(ctx context.Context) (growth.Grown, error) {
	if f.tx.Base().Schema == f.baseSchema && f.gate.Expired+f.gate.Blocked == 0 {
		return applySchemaGrowth(f.tx, f.growth)
	}
	return rebaseGrowth(f.tx, f.growth,
		func(adopt func(schemas.Row) error) error { return f.file.convert(ctx, adopt) })
}

// convert calls `edit` on every staged row, and stores the rows that it changes.
func (f *stagedRows) convert(ctx context.Context, edit func(schemas.Row) error) error {
	var rows engine.Rows
	var before []float64
	for _, place := range f.places {
		err := cmp.Or(ctx.Err(), f.tx.Read(place, &rows))
		before = append(before[:0], rows.Values()...)
		for i := 0; err == nil && i < rows.Len(); i++ {
			err = edit(rows.Row(i))
		}
		if err == nil && !slices.EqualFunc(before, rows.Values(), records.SameValue) {
			err = f.tx.Rewrite(&rows)
		}
		if err != nil {
			return err
		}
	}
	f.batch = engine.Rows{} // Discard the cached block, because its rows may just have been rewritten.
	return nil
}
