package store

import (
	"context"

	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/node/store/internal/table"
)

// Rows decrypts all rows of a part, in the order of import. Histories are gathered from the rows of
// all parts and imports. Its errors name rows by number and contain no values.
func (s *Store) Rows(part Part) ([]schemas.Row, error) { return s.table.Rows(part) }

// Count returns the number of rows in a part.
func (s *Store) Count(part Part) (n int, err error) { return s.table.Count(part) }

// RowsAs returns the rows of a part in terms of another schema, which the store's must fit; see
// Misfit and data.Terms. Values that the other schema does not know are missing. Rows that would
// then lack the label or a required value are left out.
func (s *Store) RowsAs(schema *schemas.Schema, part Part) ([]schemas.Row, error) {
	return s.table.RowsAs(schema, part)
}

// CountAs returns the number of rows that RowsAs returns. It reads the rows only if some may be
// left out, and then once until they change.
func (s *Store) CountAs(schema *schemas.Schema, part Part) (int, error) {
	return s.table.CountAs(schema, part)
}

// PrivateRows returns the rows that a private job trains on, in terms of a schema. Rows are split
// by the digest of their file, so one row more would change the split of all others. An import with
// training rows therefore counts whole, with its validation rows. Only keys can hold some of its
// rows back.
func (s *Store) PrivateRows(schema *schemas.Schema) ([]schemas.Row, error) {
	return s.table.PrivateRows(schema)
}

// CheckStableSplit returns ErrUnstableSplit if PrivateRows would.
func (s *Store) CheckStableSplit() error { return table.CheckStableSplit(s.table.State()) }

// Holdings returns which items each owner has by the rows of all parts, in terms of a schema. It is
// nil unless the schema is that of a recommender. An unrelated store has no owners.
func (s *Store) Holdings(schema *schemas.Schema) (*schemas.Holdings, error) {
	return s.NewestHoldings(schema, 0)
}

// NewestHoldings is Holdings by the rows that arrived last, at most so many; 0 means all. It holds
// one block of rows at a time.
func (s *Store) NewestHoldings(schema *schemas.Schema, limit int) (*schemas.Holdings, error) {
	return s.table.NewestHoldings(schema, limit)
}

// Declares reports whether a table that has grown has been given a job's schema by its owner, or
// the job leaves out no row that fits what the owner has given, and needs no wider range of ids.
func (s *Store) Declares(job *schemas.Schema) bool { return s.table.Declares(job) }

// DeclaredSchema returns the table's schema with only the words and ranges that people have set. It
// is nil if the store has no schema.
func (s *Store) DeclaredSchema() *schemas.Schema { return s.table.DeclaredSchema() }

// SchemaToShare returns the table's schema without the rare and personal values that came with its
// rows; see data.ToShare. It is nil if the store has no schema.
func (s *Store) SchemaToShare() (*schemas.Schema, error) { return s.table.SchemaToShare() }

// HashedRows counts the rows that have only hashes in a column that keeps texts, and names these
// columns. It leaves out damaged blocks.
func (s *Store) HashedRows() (n int, columns []string) { return s.importer.HashedRows() }

// Encodings returns those for which the table caches vectors.
func (s *Store) Encodings() []vectorcache.Encoding { return s.table.Encodings() }

// ChangeEncodings lets edit change the list of encodings. It drops the vectors of all others.
func (s *Store) ChangeEncodings(
	ctx context.Context, edit func([]vectorcache.Encoding) []vectorcache.Encoding,
) error {
	return s.table.ChangeEncodings(ctx, edit)
}

// Misfit says why a table's rows cannot serve a job or a model. It is empty if they can.
//
// A table without Grow must cover the job's schema. For a table with Grow, lists and ranges do not
// matter, nor does the order of columns: data.Terms converts its rows. So no row can change the
// result, and the text shows nothing that came with rows.
func Misfit(own, job *schemas.Schema) string { return table.Misfit(own, job) }

// SchemaDifference describes the first difference between a node's schema and the one that a job or
// store wants. Who is "job" or "store". Differences that come from growth do not count. The text
// may tell about a single row, because schemas are often drafted from rows.
func SchemaDifference(own, want *schemas.Schema, who string) string {
	return table.SchemaDifference(own, want, who)
}

// Shorten cuts a text to a number of bytes. It replaces what it cuts by dots.
func Shorten(text string, limit int) string { return table.Shorten(text, limit) }
