package forget

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Histories clears copies of removed rows from the history columns of other rows. A history is a
// sequence of ids from earlier rows, stored as it came from the row's file or prediction. Clearing
// it loses no remaining data, because readers rebuild histories from the remaining rows.
type Histories struct{ columns []history }

// history is a sequence column that is built from earlier rows.
type history struct {
	placed
	by    int              // row index of the id by which rows are grouped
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

// Blank clears each history in row that may include a row passed to Note. It reports whether it
// changed row.
func (h *Histories) Blank(row schemas.Row) (changed bool) {
	for _, c := range h.columns {
		if row[c.to-1] != 0 && c.noted[row[c.by]] {
			clear(row[c.from:c.to])
			changed = true
		}
	}
	return changed
}
