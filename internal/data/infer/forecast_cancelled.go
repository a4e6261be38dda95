package infer

import (
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// setCancelled adds the columns that mark cancelled lines, so that the totals skip those lines.
func (f *forecast) setCancelled(d *Draft) error {
	for _, one := range f.columns {
		c, found := f.cancelledColumn(d, one)
		if !found {
			continue
		}
		s, ignored := f.withoutIgnoring(d.Schema, d.Ignored, one)
		switch k := schemas.ColumnIndex(s, one.name); {
		case k < 0:
			s.Columns = append(s.Columns, c)
		case s.Columns[k].Entity: // cancelled lines form their own series
			continue
		case s.Columns[k].Key:
			return usererr.WithHint(fmt.Errorf("column %s marks cancelled lines, so it cannot be part of "+
				"the key", one.name), "choose another --key; to count those lines as demand, pass "+
				dialects.FlagText("ignore", one.name))
		default:
			s.Columns[k] = c
		}
		if n := one.all.errorCells.Failures(); n > f.files[0].how.SkipBad {
			return usererr.WithHint(fmt.Errorf("column %s: in %s, an error cell hides whether the line is "+
				"cancelled", one.name, format.Count(n, "row")),
				fmt.Sprintf("correct the file, or skip those rows with --skip-bad %d", n))
		}
		s.Complete()
		d.Schema = s
		d.Ignored = ignored
		d.withdrawLeakWarning(one.name)
	}
	return nil
}

// cancelledColumn returns the definition of a column that marks cancelled lines, or may do so in a
// later export.
func (f *forecast) cancelledColumn(d *Draft, one *sharedColumn) (c schemas.Column, found bool) {
	p := *one.all
	if p.excluded || p.kept || p.group || p.owner || p.namesNodes || p.lists || p.unusable != "" ||
		one.name == d.Schema.Label || one.all == f.when || !schemas.Readable(one.name) {
		return c, false
	}
	if !p.asCancelled(d.Rows, f.choices.Cancelled) {
		return c, false
	}
	c = p.column
	c.Name = one.name
	c.Kind = schemas.Boolean
	c.Aliases = f.otherNames(one)
	// An empty column cannot show that it inherits, so it follows the layout of the file.
	c.Inherit = inherits(d, one.name) ||
		p.values == p.nullWords && schemas.Inherits(d.Schema) && f.choices.Inherit == nil
	marked := f.markedAmounts(&c, one, f.column(d.Schema.Label))
	if !coltype.Status(p.name) {
		return c, !areReturns(marked, func(string) bool { return true })
	}
	statuses := c.OneOf
	c.OneOf = nil
	for _, status := range statuses {
		if areReturns(marked, func(cell string) bool { return schemas.Lists([]string{status}, cell) }) {
			c.NoneOf = append(c.NoneOf, status)
		} else {
			c.OneOf = append(c.OneOf, status)
		}
	}
	return c, len(c.OneOf) > 0
}

// markedAmounts returns the largest amount for each cell that c reads as cancelled.
func (f *forecast) markedAmounts(c *schemas.Column, one, label *sharedColumn) map[string]float64 {
	largest := map[string]float64{}
	amounts := f.numbers(label)
	x := make([]float64, 1)
	for i, cell := range f.cells(one) {
		if schemas.FromText(c, cell, x) != nil || x[0] != 1 {
			continue
		}
		if before, seen := largest[cell]; !seen || amounts[i] > before {
			largest[cell] = amounts[i]
		}
	}
	return largest
}

// areReturns reports whether some cells occur only in negative lines. Such lines reverse an unmarked
// sale, so they must count.
func areReturns(largest map[string]float64, matches func(cell string) bool) (found bool) {
	for cell, amount := range largest {
		if !matches(cell) {
			continue
		}
		if amount >= 0 {
			return false
		}
		found = true
	}
	return found
}
