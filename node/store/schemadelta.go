package store

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"

	"choir.example/internal/data/schemas"
)

// columnDelta is how a column has grown, for the journal. A single row may bring a new item, and a
// whole catalogue fills hundreds of pages.
type columnDelta struct {
	At       int      // index of the column
	Words    []string // appended to its categories
	Min, Max float64
	LongTail bool
}

// schemaDelta returns what leads from one schema to the next. ok is false if that is more than
// growth.
func schemaDelta(before, after *schemas.Schema) (grown []columnDelta, ok bool) {
	if before == nil || len(before.Columns) != len(after.Columns) {
		return nil, false
	}
	for k := range after.Columns {
		was, c := &before.Columns[k], &after.Columns[k]
		n := min(len(was.Categories), len(c.Categories))
		if n < len(c.Categories) || c.Min != was.Min || c.Max != was.Max {
			grown = append(grown, columnDelta{k, c.Categories[n:], c.Min, c.Max, c.LongTail})
		}
	}
	return grown, reflect.DeepEqual(grownBy(before, grown), after)
}

// grownBy returns a copy of a schema with the growth of some of its columns.
func grownBy(before *schemas.Schema, grown []columnDelta) *schemas.Schema {
	after := *before
	after.Columns = slices.Clone(before.Columns)
	for _, d := range grown {
		c := &after.Columns[d.At]
		c.Categories = append(slices.Clip(c.Categories), d.Words...)
		c.Min, c.Max, c.LongTail = d.Min, d.Max, d.LongTail
	}
	return &after
}

// applyGrowth makes the encoded growth of a delta a part of a change.
func (c *change) applyGrowth(encoded []byte) error {
	var grown []columnDelta
	if err := json.Unmarshal(encoded, &grown); err != nil {
		return err
	}
	if c.schema == nil || slices.ContainsFunc(grown,
		func(d columnDelta) bool { return d.At < 0 || d.At >= len(c.schema.Columns) }) {
		return errors.New("it grows a column that the schema does not have")
	}
	c.setSchema(grownBy(c.schema, grown))
	return nil
}

// outgrowsSchema reports whether a sound block has a value that the schema does not know. A rebuild
// may have found only a schema from before the table grew.
func (c *change) outgrowsSchema() bool {
	if c.schema == nil || !c.schema.Grow {
		return false
	}
	lenient := grownBy(c.schema, nil)
	for k := range lenient.Columns {
		lenient.Columns[k].Required = false // rows may be older than a column
	}
	var rows Batch
	for _, b := range c.blocks() {
		if c.read(b.place, &rows) != nil {
			continue
		}
		for i := range rows.Len() {
			if lenient.Check(rows.Row(i)) != nil {
				return true
			}
		}
	}
	return false
}
