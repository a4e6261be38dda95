package forget

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Histories finds the copies of forgotten rows in other rows. A stored row has the history that its
// file or its prediction gave it. Blanking that loses nothing that the store still holds, because
// readers gather histories anew from the remaining rows.
type Histories struct{ columns []history }

// history is a gathered column.
type history struct {
	placed
	by    int              // place of the id that groups rows
	noted map[float64]bool // groups that have lost a row
}

// HistoriesOf returns the gathered columns of a schema, with nothing noted.
func HistoriesOf(s *schemas.Schema) *Histories {
	h := &Histories{}
	for _, c := range place(s, func(c *schemas.Column) bool { return c.Kind == schemas.Sequence }) {
		for _, by := range place(s, func(by *schemas.Column) bool { return by.Name == c.By }) {
			h.columns = append(h.columns, history{c, by.from, map[float64]bool{}})
		}
	}
	return h
}

// SharesHistories reports whether a row's history may hold rows of another owner.
func SharesHistories(s *schemas.Schema) bool {
	owners := OwnersOf(s)
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.By != "" && (len(owners) != 1 || c.By != owners[0].Name) })
}

// Note remembers that a row is forgotten.
func (h *Histories) Note(row schemas.Row) {
	for _, c := range h.columns {
		if !math.IsNaN(row[c.by]) {
			c.noted[row[c.by]] = true
		}
	}
}

// Empty empties all histories of a row.
func (h *Histories) Empty(row schemas.Row) {
	for _, c := range h.columns {
		clear(row[c.from:c.to])
	}
}

// Blank empties the histories of a row that may hold a noted row, and reports whether it changed
// the row.
func (h *Histories) Blank(row schemas.Row) (changed bool) {
	for _, c := range h.columns {
		if row[c.to-1] != 0 && c.noted[row[c.by]] {
			clear(row[c.from:c.to])
			changed = true
		}
	}
	return changed
}
