package forget

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Histories removes traces of deleted rows from other rows. A history column lists ids from earlier
// rows, so an id from a deleted row can survive there. The table stores these lists exactly as they
// arrived in a file or prediction request. They can safely be cleared, because readers rebuild them
// from the remaining rows.
type Histories struct{ columns []history }

// history is a sequence column that lists ids from earlier rows of the same group.
type history struct {
	placed
	// by is the index within a row of the column that groups the rows (Column.By). Rows with the
	// same value in that column contribute to the same history.
	by int
	// noted holds the groups from which a row was removed. A group is identified by its value in
	// the grouping column (Column.By).
	noted map[float64]bool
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

// SharesHistories reports whether the schema has a history column that can mix ids from the rows of
// different customers.
func SharesHistories(s *schemas.Schema) bool {
	owners := OwnersOf(s)
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.By != "" && (len(owners) != 1 || c.By != owners[0].Name) })
}

// Note records that the given row is being removed. Histories.Blank will then clear the histories
// that may contain an id from this row.
func (h *Histories) Note(row schemas.Row) {
	for _, c := range h.columns {
		if !math.IsNaN(row[c.by]) {
			c.noted[row[c.by]] = true
		}
	}
}

// Empty clears all history columns of the given row.
func (h *Histories) Empty(row schemas.Row) {
	for _, c := range h.columns {
		clear(row[c.from:c.to])
	}
}

// Blank clears each history column of the row that may contain an id from a removed row. It reports
// whether it changed the row. First call Histories.Note for every removed row.
func (h *Histories) Blank(row schemas.Row) (changed bool) {
	for _, c := range h.columns {
		if row[c.to-1] != 0 && c.noted[row[c.by]] {
			clear(row[c.from:c.to])
			changed = true
		}
	}
	return changed
}
