package forget

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Histories removes traces of deleted rows from other rows. A history column lists ids from earlier
// rows, and the table stores that list as it arrived in a file or prediction request. An id from a
// deleted row can therefore survive in a history column.
//
// Clearing a history column is safe, because it is rebuilt from the remaining rows when the table
// is read.
type Histories struct{ columns []history }

// history is a sequence column that lists ids from related earlier rows, such as the same
// customer's earlier purchases.
type history struct {
	placed
	// `by` is the row offset of the grouping column (Column.By), such as a customer id. Rows with
	// the same value in that column contribute to the same history.
	by int
	// `noted` holds the values that the removed rows had in the grouping column (Column.By), such
	// as their customer ids.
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
func SharesHistories(s *schemas.Schema) bool { return sharesHistories(s, nil) }

// SharesHistoriesAcrossSessions is like SharesHistories, but ignores the history of a session.
func SharesHistoriesAcrossSessions(s *schemas.Schema) bool {
	return sharesHistories(s, schemas.SessionColumn(s))
}

// sharesHistories ignores the histories that are grouped by `except`, which may be nil.
func sharesHistories(s *schemas.Schema, except *schemas.Column) bool {
	owners := OwnersOf(s)
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		return c.By != "" && (except == nil || c.By != except.Name) &&
			(len(owners) != 1 || c.By != owners[0].Name)
	})
}

// Note records that the given row is being removed. Later calls of Histories.Blank then clear any
// history column that may contain an id from this row.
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

// Blank clears the row's history columns if they may contain an id from a removed row. It reports
// whether it changed the row. Before calling Blank, call Histories.Note for every removed row.
func (h *Histories) Blank(row schemas.Row) (changed bool) {
	for _, c := range h.columns {
		if row[c.to-1] != 0 && c.noted[row[c.by]] {
			clear(row[c.from:c.to])
			changed = true
		}
	}
	return changed
}
