package store

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/overlap"
)

// refill gives an import without keys the rows of its file back that a repair has dropped. They get
// the part and the arrival that they had. It returns the import and the number of these rows.
func (c *change) refill(
	ctx context.Context, file *stagedRows, old *record,
) (_ *record, added int, err error) {
	had, added, err := c.rowsLeft(ctx, file.each, file.rows, old, everyRow)
	if err != nil {
		return nil, 0, err
	}
	r, err := c.giveBack(file, old, added, func(n int) bool { return had[n] })
	return r, added, err
}

// giveBack is refill for the rows that the table lacks, of which there are so many.
func (c *change) giveBack(
	file *stagedRows, old *record, lacks int, has func(n int) bool,
) (*record, error) {
	if lacks > old.Lost {
		return nil, fmt.Errorf("import %s lost %s of this file, but %d differ from those that "+
			"it has; import it with the options of the first time, or delete the import first",
			old.ID, format.Count(old.Lost, "row"), lacks)
	}
	to := c.appendTo(old.ID)
	to.now, to.record.Lost = old.Time.Unix(), 0
	next := file.numbers()
	err := file.each(func(n int, row schemas.Row) error {
		number := next()
		if has(n) {
			return nil
		}
		_, err := to.addUnchecked(row, Meta{Part: old.part(number)})
		return err
	})
	c.dropImport(file.to.record.ID)
	return to.record, err
}

// rowsLeft reports which of so many arriving rows an import still has, and how many it lacks. Only
// some of the stored rows count.
func (c *change) rowsLeft(
	ctx context.Context, each arriving, rows int, of *record, counts choice,
) (had []bool, lacks int, err error) {
	blocks := slices.DeleteFunc(slices.Clone(c.base.state.blocks),
		func(b *block) bool { return b.owner != of.ID })
	m := &matching{c: c, file: each, blocks: blocks, counts: counts,
		trusts: func(overlap.Verdict) bool { return true }}
	had, lacks = make([]bool, rows), rows
	err = m.run(ctx, func(n, _ uint64) error {
		had[n], lacks = true, lacks-1
		return nil
	})
	return had, lacks, err
}

// refill stores those rows of a repeated batch that a repair has dropped. If there are none, the
// batch stays one that was stored already.
func (b *arrivals) refill(ctx context.Context, c *change) (err error) {
	if c.base.state.importWhere(func(r *record) bool { return r.Lost > 0 }) == nil {
		return nil
	}
	repeated := b.Appended
	if err := b.admit(c); err != nil {
		return err
	}
	if c.schema.Keyed() {
		err = b.merge(ctx, c)
	} else {
		err = b.addLost(ctx, c)
	}
	if err != nil || b.Added == 0 {
		b.Appended = repeated
		return err
	}
	b.Already = false
	b.To++
	return c.commit()
}

// addLost is refill without keys. The batch's rows are among those that arrived with its token,
// which may have been noted a second later. They get the part and the arrival that they had.
func (b *arrivals) addLost(ctx context.Context, c *change) error {
	own := b.ownImport(c)
	if own == nil || own.Lost == 0 {
		return nil
	}
	each := func(do func(int, schemas.Row) error) (err error) {
		for n := 0; n < len(b.rows) && err == nil; n++ {
			err = do(n, b.rows[n])
		}
		return err
	}
	had, lacks, err := c.rowsLeft(ctx, each, len(b.rows), own,
		func(_ schemas.Row, m *Meta) bool { return m.Arrived == b.first || m.Arrived == b.first-1 })
	if err != nil || lacks == 0 {
		return err
	}
	to := c.appendTo(own.ID)
	to.now, to.record.Lost = b.first, max(own.Lost-lacks, 0)
	b.Added, b.Unchanged = lacks, len(b.rows)-lacks
	return each(func(n int, row schemas.Row) error {
		if had[n] {
			return nil
		}
		b.After = append(b.After, row)
		_, err := to.add(row, Meta{Part: b.part(n)})
		return err
	})
}
