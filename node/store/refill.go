package store

import (
	"context"
	"fmt"
	"slices"

	"choir.example/model/data"
)

// refill gives an import without keys the rows of its file back that a repair has dropped. They get
// the part and the arrival that they had. It returns the import and the number of these rows.
func (c *change) refill(
	ctx context.Context, file *stagedRows, old *record,
) (_ *record, added int, err error) {
	blocks := slices.DeleteFunc(slices.Clone(c.base.state.blocks),
		func(b *block) bool { return b.owner != old.ID })
	all := newContent(c.schema, func(*data.Column) bool { return true })
	m, err := c.compareRows(ctx, all, file.each, blocks, func(data.Row) bool { return true })
	if err != nil {
		return nil, 0, err
	}
	defer m.Close()
	had, added := make([]bool, file.rows), file.rows
	_, err = m.Pairs(slices.Repeat([]bool{true}, len(m.imports)), func(n, _ uint64) error {
		had[n], added = true, added-1
		return nil
	})
	if err != nil {
		return nil, 0, err
	}
	if added > old.Lost {
		return nil, 0, fmt.Errorf("import %s lost %d rows of this file, but %d differ from those that "+
			"it has; import it with the options of the first time, or delete the import first",
			old.ID, old.Lost, added)
	}
	to := c.appendTo(old.ID)
	to.now, to.record.Lost = old.Time.Unix(), 0
	err = file.each(func(n int, row data.Row) error {
		if had[n] {
			return nil
		}
		_, err := to.addUnchecked(row, Meta{Part: old.part(n + 1)})
		return err
	})
	c.dropImport(file.to.record.ID)
	return to.record, added, err
}
