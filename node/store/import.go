package store

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
)

// SetSchema sets the table's schema. If the table has rows, the new schema must equal the current
// one or be a compatible extension of it. Existing categories keep their numbers.
//
// If the current schema has Grow set, the new schema may also omit parts of the current one. The
// table keeps the omitted parts; see schemas.Schema.Join. If the new schema has no time zone, it
// inherits the zone of the table or of a release that the node serves.
func (s *Store) SetSchema(schema *schemas.Schema) error { return s.importer.SetSchema(schema) }

// Import adds the rows of a file in the format that src specifies, and returns a summary. It is
// atomic: no rows are added if a row does not match the schema, the disk is full or ctx is
// cancelled. Memory use is independent of the file size, unless the schema builds sequences from
// earlier rows.
//
// The file adds new records, updates those that it repeats, and removes absent ones if
// Source.Exports says so. If the right outcome is ambiguous, Import changes nothing and returns
// ErrUndeclared, ErrOtherSource, ErrOlderFile or ErrOverlap. The exact rule is in
// docs/reference/imports.md.
//
// If a stored row has no owner and the file has an equal row with an owner, the stored row gets
// that owner. If that owner has been erased, the stored row is destroyed instead.
//
// If the schema has a label delay, a row waits until a file reports its label whose newest row is
// that much later. For Append and AddOutcomes, the time of arrival counts instead.
//
// If the schema has Grow set, the same commit extends it with the new categories and ranges of the
// stored rows.
func (s *Store) Import(ctx context.Context, r io.Reader, src Source) (Imported, error) {
	return s.importer.Import(ctx, r, s.tables.restrict(src))
}

// ImportIDX adds images and labels in the IDX format used by MNIST. The pixels are stored in
// numbered numeric columns, such as p1 and p2. The label is stored in the schema's label column.
func (s *Store) ImportIDX(
	ctx context.Context, images, labels io.Reader, src Source,
) (done Imported, err error) {
	return s.importer.ImportIDX(ctx, images, labels, s.tables.restrict(src))
}

// Append atomically adds a batch of streamed rows. The rows are durable when it returns. All
// batches with the same Source.Name, Source.System and split percentages belong to one import. The
// batch is held in memory, so it is limited to 10,000 rows and 2^20 values.
//
// A batch removes nothing. Its rows update the stored rows with the same key, and are otherwise
// new. A later file that repeats them does not add them again.
//
// `token` is an idempotency token, which makes Append safe to retry. If the token was used in the
// last seven days, Append only restores the batch's rows that Repair has dropped. If the token is
// empty and the table has no key, the batch's digest is used as the token.
//
// In an event log, an event without a time gets the store's time. A batch with such events is a
// retry only if it has a token, and a retry restores none of its rows.
func (s *Store) Append(
	ctx context.Context, r io.Reader, src Source, token string,
) (Appended, error) {
	return s.QueueAppend(ctx, r, src, token, func(Appended) {})()
}

// QueueAppend is Append in two steps. It returns once the batch has its place in the order of
// writes. The caller must then call `wait`, which returns once the batch is durable and visible.
// Small writes that wait at the same time share one sync of the disk.
//
// If the batch is committed, `stored` is called before `wait` returns and before any later write is
// visible. It may run in another writer's goroutine, and must not write to the table.
func (s *Store) QueueAppend(
	ctx context.Context, r io.Reader, src Source, token string, stored func(Appended),
) (wait func() (Appended, error)) {
	return s.importer.QueueAppend(ctx, r, s.tables.restrict(src), token, stored)
}

// AddExample stores the true outcome of a prediction as a row of the feedback import, whose id is
// FeedbackID. Only one outcome is stored per prediction id. A second call returns ErrAnswered, even
// if its outcome differs.
func (s *Store) AddExample(id string, row schemas.Row, at time.Time) error {
	_, err := s.AddOutcomes([]Outcome{{ID: id, Rows: []schemas.Row{row}}}, false, at)
	return err
}

// AddOutcomes atomically stores the true outcomes of predictions, as rows of the feedback import
// (FeedbackID). The rows are assigned to splits with the percentages that most imports use.
// Outcomes that are already stored are skipped, so the call is safe to retry.
//
// A basket is an outcome that consists of several items. Its later items get the same inputs and
// arrival time as its first item.
//
// If `replace` is true, each outcome replaces the earlier outcome of its prediction. Otherwise
// AddOutcomes returns ErrAnswered in two cases:
//
//   - None of the outcomes is new.
//   - An outcome that is not a basket contradicts an earlier outcome.
//
// If a stored row has the same row key as an outcome, that row's label counts as the earlier
// outcome.
func (s *Store) AddOutcomes(outcomes []Outcome, replace bool, at time.Time) (Taken, error) {
	return s.GrowByOutcomes(nil, outcomes, replace, at)
}

// NewGrowth is like growth.New for a version of the table's schema. The result uses the table's
// index of its categories and items instead of searching them.
func (s *Store) NewGrowth(schema *schemas.Schema) *growth.Growth {
	return s.importer.NewGrowth(schema)
}

// GrowByOutcomes is like AddOutcomes, but also extends the table's schema. g holds the new
// categories and ranges that the outcomes need, and may be nil. Only rows that are actually stored
// extend the schema; expired rows and rows that a tombstone blocks do not.
func (s *Store) GrowByOutcomes(
	g *growth.Growth, outcomes []Outcome, replace bool, at time.Time,
) (Taken, error) {
	return s.QueueOutcomes(g, outcomes, replace, at, func(Taken) {})()
}

// QueueOutcomes is GrowByOutcomes in the two steps of QueueAppend.
func (s *Store) QueueOutcomes(
	g *growth.Growth, outcomes []Outcome, replace bool, at time.Time, stored func(Taken),
) (wait func() (Taken, error)) {
	return s.importer.QueueOutcomes(g, outcomes, replace, at, stored)
}

// Complete declares that the stored labels include every outcome up to the given time. Labelled rows
// whose label delay had ended by then stop waiting. It returns their number.
func (s *Store) Complete(ctx context.Context, until time.Time) (matured int, err error) {
	return s.table.Complete(ctx, until)
}

// Dialect returns the format options (CSV dialect, number format and date format) of the files
// previously imported into the table.
func (s *Store) Dialect() (d dialects.Dialect, err error) { return s.importer.Dialect() }

// IsCustomer reports whether an import has confirmed a guest word as a customer in a column.
func (s *Store) IsCustomer(column, id string) bool { return s.importer.IsCustomer(column, id) }

// Spellings returns how imports have written the table's hashed ids.
func (s *Store) Spellings() schemas.Spellings { return s.importer.Spellings() }

// SetDialect stores the format options (CSV dialect, number format and date format) of the table's
// files. An import normally stores the options of the file that it reads. That is wrong if the file
// was converted from another one. In that case, import it with Source.Unrelated set, and then call
// SetDialect with the options of the original file.
func (s *Store) SetDialect(ctx context.Context, to dialects.Dialect) error {
	return s.importer.SetDialect(ctx, to)
}

// ImportLog returns the record of when the table received rows and when it last rejected a file. It
// does not access the disk.
func (s *Store) ImportLog() importlog.Record { return s.table.ImportLog() }

// NoteRefusal records that a file for this table was rejected before it reached Import. If the
// table is not writable, the record is kept in memory until the table is closed.
func (s *Store) NoteRefusal(ctx context.Context, kind importlog.Kind, file string) error {
	return s.table.NoteRefusal(ctx, kind, file)
}

// DryRun simulates SetSchema followed by an import, and returns the result without changing
// anything. If `schema` is nil, the table's current schema is used. If `labels` is not nil, `file`
// and `labels` are read as IDX files; see ImportIDX.
func (t *Tables) DryRun(
	ctx context.Context, name string, schema *schemas.Schema, file, labels io.Reader, src Source,
) (done Imported, err error) {
	load := func(s *Store, schema *schemas.Schema) (err error) {
		done, err = s.importer.DryRun(ctx, schema, file, labels, t.restrict(src))
		return err
	}
	var s *Store
	if schema == nil {
		s, err = t.Find(name)
	} else {
		s, schema, err = t.wouldSet(name, schema, load)
	}
	if err == nil && s != nil {
		err = load(s, schema)
	}
	return done, err
}

// wouldSet prepares a dry run. It returns the table that SetSchema would update, and the schema
// that SetSchema would set.
//
// If the table does not exist yet, wouldSet calls the `load` callback on a temporary table instead.
// The dry run is then complete, so the returned table and schema are nil.
func (t *Tables) wouldSet(
	name string, schema *schemas.Schema, load func(*Store, *schemas.Schema) error,
) (_ *Store, _ *schemas.Schema, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, schema, err := t.target(name, schema)
	if err != nil {
		return nil, nil, err
	}
	if known = cmp.Or(known, t.unused()); known != nil {
		table, err := known.open()
		return table, schema, err
	}
	fresh, err := t.beginTables()
	if err != nil {
		return nil, nil, err
	}
	table, err := fresh.add(schema.Name)
	if err == nil {
		// Release the lock during the `load` callback, because reading the input may be slow. This
		// is safe because a dry run commits nothing.
		t.mu.Unlock()
		err = load(table, schema)
		t.mu.Lock()
	}
	return nil, nil, errors.Join(err, fresh.abort())
}

// SetServed sets a callback that returns the schemas of the releases that the node serves. A table
// that has not imported a file yet can inherit its time zone from these schemas. Call SetServed
// before using the tables.
func (t *Tables) SetServed(schemas func() []*schemas.Schema) { t.served = schemas }

// IgnoreSplitBy sets whether all tables ignore the schema key splitBy, as those of a device do.
func (t *Tables) IgnoreSplitBy(ignore bool) { t.policy.IgnoresSplitBy.Store(ignore) }

// servedSchemas returns the schemas of the releases that the node serves. t may be nil.
func (t *Tables) servedSchemas() []*schemas.Schema {
	if t == nil || t.served == nil {
		return nil
	}
	return t.served()
}
