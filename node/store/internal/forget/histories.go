package forget

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Histories removes traces of deleted rows from other rows. A row can have a history column, which
// lists ids from earlier rows, so a deleted row's id can survive there. The table stores each
// history as it arrived in the row's file or prediction request. Clearing a history loses no other
// information, because readers rebuild histories from the remaining rows.
type Histories struct{ columns []history }

// history is a sequence column that lists ids from earlier rows of the same group.
type history struct {
	placed
	// by is the index within a row of the column that groups the rows (Column.By). Rows with the
	// same value in that column contribute to the same history.
	by int
	// noted holds the values of the grouping column for which a row was removed.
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

// SharesHistories reports whether, in the schema s, a row's history column can list ids from the
// rows of a different row owner.
func SharesHistories(s *schemas.Schema) bool {
	owners := OwnersOf(s)
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.By != "" && (len(owners) != 1 || c.By != owners[0].Name) })
}

// Note records that the given row is being removed, so that Blank clears the histories that may
// contain its id.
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

// Blank clears each history column of the row that may contain an id from a removed row. Removed
// rows must first be passed to Note. Blank reports whether it changed the row.
func (h *Histories) Blank(row schemas.Row) (changed bool) {
	for _, c := range h.columns {
		if row[c.to-1] != 0 && c.noted[row[c.by]] {
			clear(row[c.from:c.to])
			changed = true
		}
	}
	return changed
}
