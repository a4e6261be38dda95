package store

import (
	"context"

	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/node/store/internal/table"
)

// Rows decrypts and returns all rows of a split, in import order. History columns are built from
// the rows of all splits and imports. Errors identify rows by number and never contain row values.
func (s *Store) Rows(part Part) ([]schemas.Row, error) { return s.table.Rows(part) }

// Count returns the number of rows in a split.
func (s *Store) Count(part Part) (n int, err error) { return s.table.Count(part) }

// RowsAs returns the rows of a split, converted to another schema, which must be compatible with
// the store's schema; see Misfit. Values that the other schema does not allow become missing
// values. Rows that would then lack the label or a required value are skipped.
func (s *Store) RowsAs(schema *schemas.Schema, part Part) ([]schemas.Row, error) {
	return s.table.RowsAs(schema, part)
}

// CountAs returns the number of rows that RowsAs would return. It reads the rows only if some might
// be skipped, and caches the result until the rows change.
func (s *Store) CountAs(schema *schemas.Schema, part Part) (int, error) {
	return s.table.CountAs(schema, part)
}

// PrivateRows returns the rows that a differentially private job trains on, converted to the given
// schema.
//
// Adding one row to a table must not change which other rows are returned. Without a key column,
// however, a row's split depends on the digest of its file, so adding one row could move all the
// others. PrivateRows therefore returns both the training and the validation rows of each import
// that has training rows. If such an import also has test rows and was not split by a key column,
// PrivateRows returns ErrUnstableSplit.
func (s *Store) PrivateRows(schema *schemas.Schema) ([]schemas.Row, error) {
	return s.table.PrivateRows(schema)
}

// CheckStableSplit returns ErrUnstableSplit if differentially private jobs cannot use the table;
// see PrivateRows.
func (s *Store) CheckStableSplit() error { return table.CheckStableSplit(s.table.State()) }

// SplitsGroupsByPeriod reports whether a row's split may depend on the date of another row.
func (s *Store) SplitsGroupsByPeriod() bool { return table.SplitsGroupsByPeriod(s.table.State()) }

// HasInherited reports whether rows may hold values from other rows of their group, or may have
// been replaced together with them.
func (s *Store) HasInherited() bool { return table.HasInherited(s.table.State()) }

// RowWarnings describes the rows that never mature or cannot be evaluated. It may read the whole
// table.
func (s *Store) RowWarnings() []string { return s.table.RowWarnings() }

// StuckLabels returns those of the RowWarnings that raise an alert. It may read the waiting rows.
func (s *Store) StuckLabels() []table.LabelWarning { return s.table.StuckLabels() }

// Holdings returns the items that each customer already has, so that a recommender can exclude
// them. It uses the rows of all splits, converted to the given schema. It returns nil if the given
// schema is not for a recommender. It returns an empty result if the given schema is unrelated to
// the store's schema.
func (s *Store) Holdings(schema *schemas.Schema) (*schemas.Holdings, error) {
	return s.NewestHoldings(schema, 0)
}

// NewestHoldings is like Holdings but reads only the newest rows, up to the given limit. A limit of
// 0 means all rows. It keeps only one block of rows in memory at a time.
func (s *Store) NewestHoldings(schema *schemas.Schema, limit int) (*schemas.Holdings, error) {
	return s.table.NewestHoldings(schema, limit)
}

// Declares reports whether the node owner has effectively approved a job's schema. It is for tables
// whose schema has been extended by imported rows. The job's schema counts as approved in two
// cases:
//
//   - The owner has set that schema on the table.
//   - The job accepts every row that matches the owner's declared schema, and needs no wider range
//     of ids.
func (s *Store) Declares(job *schemas.Schema) bool { return s.table.Declares(job) }

// DeclaredSchema returns the table's schema with only the categories, ids and ranges that were set
// explicitly, and not those added by imported rows. It returns nil if the store has no schema.
func (s *Store) DeclaredSchema() *schemas.Schema { return s.table.DeclaredSchema() }

// SchemaToShare returns the table's schema without the rare and personal values that imported rows
// added to it; see data.ToShare. It returns nil if the store has no schema.
func (s *Store) SchemaToShare() (*schemas.Schema, error) { return s.table.SchemaToShare() }

// HashedRows finds the text columns that used to store only hashes but now keep the original text.
// It returns the number of rows that still have only hashes, and the names of those columns. It
// skips damaged blocks.
func (s *Store) HashedRows() (n int, columns []string) { return s.importer.HashedRows() }

// Encodings returns the text encodings for which the table caches vectors.
func (s *Store) Encodings() []vectorcache.Encoding { return s.table.Encodings() }

// ChangeEncodings replaces the list of text encodings with the result of edit. It drops the cached
// vectors of encodings that are no longer listed.
func (s *Store) ChangeEncodings(
	ctx context.Context, edit func([]vectorcache.Encoding) []vectorcache.Encoding,
) error {
	return s.table.ChangeEncodings(ctx, edit)
}

// Misfit returns the reason why a table's schema (`own`) is incompatible with the schema of a job
// or model. It returns "" if the schemas are compatible.
//
// Normally the table's schema must cover the job's schema (see Schema.Covers). If the table's
// schema sets `Grow`, however, imported rows extend its category lists and ranges. Misfit then
// ignores category lists, ranges and column order, because the rows are converted for the job. In
// either case, the result does not depend on the table's rows, so it reveals nothing about them.
func Misfit(own, job *schemas.Schema) string { return table.Misfit(own, job) }

// Shorten truncates text to limit bytes, replacing the removed part with an ellipsis.
func Shorten(text string, limit int) string { return table.Shorten(text, limit) }
