package ingest

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// Rows are read without the edit lock, into a growth.Growth of their own. Others may change the
// table's words meanwhile, and the gate may drop rows. So under the lock the rows that are left are
// rebased onto the table's schema, and what they need is committed with them.

// growSchema converts admitted rows that g has read to the table's schema, in place, and makes the
// transaction grow that schema for them. The transaction must hold the lock.
func growSchema(tx *table.Tx, g *growth.Growth, rows []schemas.Row) (growth.Grown, error) {
	return rebaseGrowth(tx, g, func(adopt func(schemas.Row) error) (err error) {
		for i := 0; i < len(rows) && err == nil; i++ {
			err = adopt(rows[i])
		}
		return err
	})
}

// rebaseGrowth is growSchema for rows that each passes to adopt. It is not called if they need
// nothing new.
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

// applySchemaGrowth makes a growth of the table's present schema part of the transaction.
func applySchemaGrowth(tx *table.Tx, g *growth.Growth) (growth.Grown, error) {
	tx.UseSchema(tx.Base().Schema)
	if g.Changed() {
		if err := g.Schema().Validate(); err != nil {
			return nil, fmt.Errorf("grow: %w", err)
		}
		tx.SetSchema(g.Schema())
	}
	return g.Grown(), nil
}

// grow makes the transaction grow the table's schema for the staged rows. It must hold the lock.
func (f *fileWriter) grow(ctx context.Context) (grown growth.Grown, err error) {
	tx, renumbered := f.tx, false
	if tx.Base().Schema == f.baseSchema && f.gate.Expired+f.gate.Blocked == 0 {
		return applySchemaGrowth(tx, f.growth)
	}
	grown, err = rebaseGrowth(tx, f.growth, func(adopt func(schemas.Row) error) (err error) {
		renumbered, err = f.file.convert(ctx, adopt)
		return err
	})
	if err != nil || f.upsert == nil {
		return grown, err
	}
	f.upsert.keys = schemas.NewKeys(tx.Schema())
	if renumbered {
		err = f.upsert.rehash(&f.file)
	}
	return grown, err
}

// convert edits all staged rows, and reports whether that changed any.
func (f *stagedRows) convert(
	ctx context.Context, edit func(schemas.Row) error,
) (changed bool, _ error) {
	var rows engine.Rows
	var before []float64
	for _, place := range f.places {
		err := cmp.Or(ctx.Err(), f.tx.Read(place, &rows))
		before = append(before[:0], rows.Values()...)
		for i := 0; err == nil && i < rows.Len(); i++ {
			err = edit(rows.Row(i))
		}
		if err == nil && !slices.EqualFunc(before, rows.Values(), sameValue) {
			changed, err = true, f.tx.Rewrite(&rows)
		}
		if err != nil {
			return false, err
		}
	}
	f.batch = engine.Rows{} // it may be out of date
	return changed, nil
}

// rehash recomputes the hashes of the arriving rows. Their keys depend on words, not on their
// numbers, so they stay.
func (u *upsert) rehash(file *stagedRows) error {
	inOrder := u.tx.NewSorter()
	defer inOrder.Close()
	err := u.byKey.Each(func(r *sorter.Record) error {
		key, n := table.SplitKey(r[0], r[1])
		return inOrder.Add(sorter.Record{uint64(n), key.High, r[1], r[3], r[4]})
	})
	if err != nil {
		return err
	}
	u.byKey.Close()
	u.byKey = u.tx.NewSorter()
	return inOrder.Each(func(r *sorter.Record) error {
		row, err := file.row(int(r[0]))
		if err != nil {
			return err
		}
		return u.byKey.Add(sorter.Record{r[1], r[2], u.hasher.hash(row)[0], r[3], r[4]})
	})
}
