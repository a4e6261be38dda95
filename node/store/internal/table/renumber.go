package table

import (
	"context"
	"os"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// minReclaimed is the fewest removed items for which all rows are rewritten.
const minReclaimed = 1024

// ReclaimItems removes the placeholders from the list of an event or purchase log's items once they
// are many, and gives the rows their items' new numbers. Keys, tombstones and the catalogue use the
// names of items, so they do not change. Open snapshots become invalid.
//
// It does nothing during an import, if a block is unreadable, or if the disk has no room for a copy
// of the table.
func (t *Table) ReclaimItems(ctx context.Context) error {
	if !worthRenumbering(t.Schema()) {
		return nil
	}
	if file, err := os.Stat(t.Path()); err != nil || t.CheckSpace(int(file.Size())) != nil {
		return err
	}
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	return t.HoldStaging(func(importing bool) error {
		if importing || !worthRenumbering(tx.Schema()) {
			return nil
		}
		return tx.NewPass(ctx).renumberItems()
	})
}

// worthRenumbering reports whether the placeholders take a quarter of the list of items, or are
// as many as a quarter of its free places.
func worthRenumbering(s *schemas.Schema) bool {
	if !schemas.ListsAllItems(s) {
		return false
	}
	items := s.LabelColumn().Categories
	removed := 0
	for _, item := range items {
		if schemas.IsPlaceholder(item) {
			removed++
		}
	}
	return removed >= max(minReclaimed, min(len(items), schemas.MaxID-len(items))/4)
}

func (pass *RowPass) renumberItems() error {
	old := pass.Schema().LabelColumn().Categories
	places := itemPlaces(pass.Schema())
	used := make([]bool, len(old))
	err := pass.EachBlock(pass.Blocks(), func(_ *engine.Block, rows *engine.Rows) error {
		eachItem(rows, places, func(id *float64) { used[int(*id)-1] = true })
		return nil
	})
	if err != nil || pass.unread != nil {
		return err
	}
	var items []string
	ids := make([]int32, len(old))
	for i, item := range old {
		if used[i] || !schemas.IsPlaceholder(item) {
			items = append(items, item)
			ids[i] = int32(len(items))
		}
	}
	// The new key also keeps a repair from finding blocks with the old numbers.
	pass.Destroy()
	err = pass.EachBlock(pass.Blocks(), func(_ *engine.Block, rows *engine.Rows) error {
		eachItem(rows, places, func(id *float64) { *id = float64(ids[int(*id)-1]) })
		return pass.Rewrite(rows)
	})
	if err != nil || pass.unread != nil {
		return err
	}
	mark, err := pass.MarkNumbering()
	if err != nil {
		return err
	}
	next := withItems(pass.Schema(), append(items, mark))
	if err := next.Validate(); err != nil {
		return err
	}
	pass.SetSchema(next)
	return pass.Commit()
}

// itemPlaces returns the offsets in a row of the item and of its histories.
func itemPlaces(s *schemas.Schema) (places []int) {
	for k := range s.Columns {
		if c := &s.Columns[k]; schemas.HoldsItems(s, c) {
			from, to := s.Place(c.Name)
			for at := from; at < to; at++ {
				places = append(places, at)
			}
		}
	}
	return places
}

func eachItem(rows *engine.Rows, places []int, f func(id *float64)) {
	for i := range rows.Len() {
		row := rows.Row(i)
		for _, at := range places {
			if row[at] >= 1 { // a missing item is NaN, or 0 in a history
				f(&row[at])
			}
		}
	}
}

func withItems(s *schemas.Schema, items []string) *schemas.Schema {
	next := *s
	next.Columns = slices.Clone(s.Columns)
	label := &next.Columns[schemas.ColumnIndex(s, s.Label)]
	label.Categories = slices.Clip(items)
	schemas.FitIDs(&next, label)
	return &next
}
