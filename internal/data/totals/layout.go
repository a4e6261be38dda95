package totals

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// layout locates the columns that totals read in the rows of some schema.
type layout struct {
	schema      *schemas.Schema
	time, label int
	entities    [][]extent // the columns of each entry of History.By
	plans       []int      // -1 for a column that the schema lacks
	parts       []part
	cancelled   []int
}

// extent locates the values of a column.
type extent struct{ from, to int }

func (e extent) of(row schemas.Row) []float64 { return row[e.from:e.to] }

func extentOf(s *schemas.Schema, column string) (e extent) {
	e.from, e.to = s.Place(column)
	return e
}

// part is a column that is derived from the time.
type part struct {
	*schemas.Column
	place int
}

func layoutOf(s *schemas.Schema, h *schemas.History) layout {
	l := layout{schema: s, time: timePlace(s), label: s.LabelPlace()}
	for _, entity := range h.By {
		var columns []extent
		for _, name := range schemas.EntityColumns(s, entity) {
			columns = append(columns, extentOf(s, name))
		}
		l.entities = append(l.entities, columns)
	}
	for _, name := range h.Plans {
		l.plans = append(l.plans, extentOf(s, name).to-1)
	}
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Part != "":
			l.parts = append(l.parts, part{c, extentOf(s, c.Name).from})
		case c.Cancelled:
			l.cancelled = append(l.cancelled, extentOf(s, c.Name).from)
		}
	}
	return l
}

func (l *layout) isCancelled(line schemas.Row) bool {
	return slices.ContainsFunc(l.cancelled, func(at int) bool { return line[at] == 1 })
}

func timePlace(s *schemas.Schema) int { return extentOf(s, TimeColumn(s)).from }

// TimeColumn returns the name of the time column, or "" if there is none.
func TimeColumn(s *schemas.Schema) string {
	k := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if k < 0 {
		return ""
	}
	return s.Columns[k].Name
}

// id combines the hashes that identify the row's entity number k. Entity 0 is the series.
func (l *layout) id(row schemas.Row, k int) (id uint64, ok bool) {
	for _, column := range l.entities[k] {
		if column.to == 0 || math.IsNaN(row[column.from]) {
			return 0, false
		}
		id = mix(id, uint64(row[column.from]))
	}
	return id, true
}

// clearNames leaves only the hashes of the series' ids in a row.
func (l *layout) clearNames(row schemas.Row) {
	for _, column := range l.entities[0] {
		schemas.ClearKeptID(column.of(row))
	}
}

func (l *layout) setTime(row schemas.Row, c *Coverage, step int) {
	w := c.start(step) + c.offset
	row[l.time] = c.stored(w)
	for _, p := range l.parts {
		row[p.place] = schemas.PartAt(p.Column, w.utc())
	}
}

// mix hashes two numbers with the finaliser of SplitMix64.
func mix(a, b uint64) uint64 {
	x := a + (b+1)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
