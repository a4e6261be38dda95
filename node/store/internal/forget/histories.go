package forget

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Histories removes traces of deleted rows from the history columns of other rows. A history is a
// sequence of ids from earlier rows. It is stored as it arrived with the row's file or prediction
// request. Clearing a history loses nothing else, because readers rebuild histories from the
// remaining rows.
type Histories struct{ columns []history }

// history is a sequence column that is built from earlier rows.
type history struct {
	placed
	by    int              // index, within a row, of the id that groups the rows
	noted map[float64]bool // groups from which a row was removed
}

// HistoriesOf returns the Histories for the history columns of s, with no removed rows recorded.
func HistoriesOf(s *schemas.Schema) *Histories {
	h := &Histories{}
	for _, c := range place(s, func(c *schemas.Column) bool { return c.Kind == schemas.Sequence }) {
		for _, by := range place(s, func(by *schemas.Column) bool { return by.Name == c.By }) {
			h.columns = append(h.columns, history{c, by.from, map[float64]bool{}})
		}
	}
	return h
}

// SharesHistories reports whether a row's history can include rows of a different owner.
func SharesHistories(s *schemas.Schema) bool {
	owners := OwnersOf(s)
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.By != "" && (len(owners) != 1 || c.By != owners[0].Name) })
}

// Note records that row is being removed.
func (h *Histories) Note(row schemas.Row) {
	for _, c := range h.columns {
		if !math.IsNaN(row[c.by]) {
			c.noted[row[c.by]] = true
		}
	}
}

// Empty clears all histories in row.
func (h *Histories) Empty(row schemas.Row) {
	for _, c := range h.columns {
		clear(row[c.from:c.to])
	}
}

// Blank clears each of the row's histories that may include a removed row (see Note). It reports
// whether it changed the row.
func (h *Histories) Blank(row schemas.Row) (changed bool) {
	for _, c := range h.columns {
		if row[c.to-1] != 0 && c.noted[row[c.by]] {
			clear(row[c.from:c.to])
			changed = true
		}
	}
	return changed
}
