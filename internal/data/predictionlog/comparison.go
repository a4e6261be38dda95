package predictionlog

import (
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// comparison is the schema in which one release's requests are compared with stored lines. It has
// the table's owners and time, but the release's inputs, so that a value which the release clamped
// or did not know is no difference. It has no label, so pairs never depend on the outcome.
type comparison struct {
	*records.Layout
	schema                 *schemas.Schema
	places                 []int
	fromTable, fromRelease *schemas.Terms // fromRelease is nil if the release's schema is lost
	blank                  schemas.Row
}

func newComparison(table, release *schemas.Schema) *comparison {
	s := &schemas.Schema{}
	for _, c := range table.Columns {
		if isIdentity(&c) {
			s.Columns = append(s.Columns, c)
		}
	}
	for i := 0; release != nil && i < len(release.Columns); i++ {
		c := &release.Columns[i]
		if Keeps(c) && c.Name != release.Label && !isIdentity(c) && schemas.ColumnIndex(s, c.Name) < 0 {
			s.Columns = append(s.Columns, *c)
		}
	}
	c := &comparison{Layout: records.NewLayout(s), schema: s, places: schemas.Places(s),
		fromTable: schemas.NewTerms(table, s), blank: schemas.NewTerms(&schemas.Schema{}, s).Convert(nil)}
	if release != nil {
		c.fromRelease = schemas.NewTerms(release, s)
	}
	return c
}

// lineOf returns the line that an entry's request described.
func (c *comparison) lineOf(h *Header, e *Entry) records.Line {
	row := slices.Clone(c.blank)
	if c.fromRelease != nil {
		c.fromRelease.Into(row, e.Inputs)
	}
	for i := range c.schema.Columns {
		if isIdentity(&c.schema.Columns[i]) {
			row[c.places[i]] = math.NaN()
		}
	}
	h.SetIdentity(c.schema, row, e)
	return records.Line{Row: row, Aliases: e.Aliases}
}

// copyTime gives a row the time of another.
func (c *comparison) copyTime(into, from schemas.Row) {
	for i := range c.schema.Columns {
		if c.schema.Columns[i].Kind == schemas.Time {
			into[c.places[i]] = from[c.places[i]]
		}
	}
}

// valuesOf returns a row's values in column i, or nil if it has none.
func (c *comparison) valuesOf(row schemas.Row, i int) []float64 {
	from, to := c.places[i], c.places[i+1]
	if slices.EqualFunc(row[from:to], c.blank[from:to], records.SameValue) {
		return nil
	}
	return row[from:to]
}

// otherEntity reports whether two rows are about different entities, such as two series.
func (c *comparison) otherEntity(a, b schemas.Row) bool {
	for i := range c.schema.Columns {
		if !c.schema.Columns[i].Entity {
			continue
		}
		x, y := c.valuesOf(a, i), c.valuesOf(b, i)
		if x != nil && y != nil && x[0] != y[0] {
			return true
		}
	}
	return false
}
