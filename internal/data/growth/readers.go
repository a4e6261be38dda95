package growth

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// The functions below are for file readers. They are not methods, because an exported method would
// become public through the alias in package model/data.

// Commit keeps the schema changes made for the current row.
func Commit(g *Growth) { g.commit() }

// Rollback undoes the schema changes made for the current row.
func Rollback(g *Growth) { g.rollback() }

// Pending reports whether the current row has uncommitted changes.
func Pending(g *Growth) bool { return len(g.changes) > 0 }

// SetAbsent sets what Growth.Absent returns.
func SetAbsent(g *Growth, columns []int) { g.absent = columns }

// Lists reports whether column k has a vocabulary that may grow.
func Lists(g *Growth, k int) bool { return g.lists(k) }

// ReadWord returns the number that represents a category or id in column k. If the text is not in
// the column's vocabulary, it is added if possible. The text must already be trimmed, and Lists(g,
// k) must be true.
func ReadWord(g *Growth, k int, text string) (float64, error) { return g.word(k, text) }

// ReadValue parses a string or JSON value for column k, and writes the result to `into`.
func ReadValue(g *Growth, k int, v any, into []float64) error { return g.read(k, v, into) }

// ReadStrict parses a string or JSON value for column k without extending the schema, and writes
// the result to `into`. The error wraps ErrStrict if enabling Schema.Grow would make the value
// acceptable. g may be nil.
func ReadStrict(g *Growth, s *schemas.Schema, k int, v any, into []float64) error {
	c := &s.Columns[k]
	return g.strictError(k, v, withoutPlaceholders(c, v, schemas.FromJSON(c, v, into)))
}

// MarkStrict wraps err so that it matches ErrStrict. Use it for errors that the user could avoid by
// enabling Schema.Grow. It returns err unchanged if g is nil or Schema.Grow is already enabled.
func MarkStrict(g *Growth, err error) error {
	if g == nil || g.schema.Grow {
		return err
	}
	return usererr.WithKind(err, ErrStrict)
}
