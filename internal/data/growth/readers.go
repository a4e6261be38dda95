package growth

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// File readers need the methods below. They are functions here, because an exported method would be
// public through the alias in package model/data.

// Commit keeps what the schema has gained for the current row.
func Commit(g *Growth) { g.commit() }

// Rollback takes back what the schema has gained for the current row.
func Rollback(g *Growth) { g.rollback() }

// Pending reports whether the current row has changed anything.
func Pending(g *Growth) bool { return len(g.changes) > 0 }

// SetAbsent sets what Growth.Absent returns.
func SetAbsent(g *Growth, columns []int) { g.absent = columns }

// Lists reports whether column k has a list of words that may grow.
func Lists(g *Growth, k int) bool { return g.lists(k) }

// ReadWord returns the value of a trimmed text in a column for which Lists is true.
func ReadWord(g *Growth, k int, text string) (float64, error) { return g.word(k, text) }

// ReadValue reads a text or a JSON value into the values of column k.
func ReadValue(g *Growth, k int, v any, into []float64) error { return g.read(k, v, into) }

// ReadStrict is ReadValue for column k of a schema without Grow. Its error wraps ErrStrict if
// growth would accept the value. g may be nil.
func ReadStrict(g *Growth, s *schemas.Schema, k int, v any, into []float64) error {
	c := &s.Columns[k]
	return g.strictError(k, v, withoutPlaceholders(c, v, schemas.FromJSON(c, v, into)))
}

// MarkStrict wraps ErrStrict around an error that Grow in the schema would avoid. g may be nil.
func MarkStrict(g *Growth, err error) error {
	if g == nil || g.schema.Grow {
		return err
	}
	return usererr.WithKind(err, ErrStrict)
}
