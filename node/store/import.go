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

// SetSchema sets the schema of the store's rows. A store with rows accepts only the same schema or
// one that has grown from it. Known categories then keep their numbers. A table with Grow also
// accepts a schema that has less than the table, and keeps the rest; see schemas.Schema.Join. A
// schema without a zone keeps that of the table, or takes that of a served release.
func (s *Store) SetSchema(schema *schemas.Schema) error { return s.importer.SetSchema(schema) }

// Import adds the rows of a file in the source's format. It adds all of them, or none if one does
// not fit the schema, the disk is full or ctx ends. Memory does not grow with the file, except for
// a schema that gathers sequences.
//
// If the schema has a key, Import skips the rows that the table has and replaces the changed ones.
// Without a key all rows count, but Import does nothing if a file with the same bytes was imported
// before, except to bring back rows that Repair has dropped; it is an error if other settings give
// that file other rows. A sheet of a workbook adds the rows that it does not share with the sheets
// that were imported. Stored rows that lack an owner get it from equal rows of the file, or are
// destroyed if that owner was erased. A schema with Grow takes the new categories and ranges of the
// rows that are stored, in the same commit. The result says what happened.
func (s *Store) Import(ctx context.Context, r io.Reader, src Source) (Imported, error) {
	return s.importer.Import(ctx, r, src)
}

// ImportIDX adds images and labels in the format of MNIST. Pixel k becomes the numeric column "pk",
// the label becomes the schema's label.
func (s *Store) ImportIDX(
	ctx context.Context, images, labels io.Reader, src Source,
) (done Imported, err error) {
	return s.importer.ImportIDX(ctx, images, labels, src)
}

// Append adds a batch of rows as they happen: all of them, or none. They are durable when it
// returns. All batches with one Source.Name and the same shares make one import. The batch is held
// in memory, so it may have 10,000 rows, or 2^20 values if that is less.
//
// A caller may repeat itself. Keys work as in Import, except that rows from before the key are not
// recognised. A batch is skipped if its token was used in the last seven days, except for rows that
// Repair has dropped. In a table without a key, the batch's digest stands for an empty token.
func (s *Store) Append(
	ctx context.Context, r io.Reader, src Source, token string,
) (Appended, error) {
	return s.importer.Append(ctx, r, src, token)
}

// AddExample stores the true outcome of a prediction as a row. All these rows belong to the import
// FeedbackID. Each prediction id counts once; a second outcome gives ErrAnswered, even if it
// differs.
func (s *Store) AddExample(id string, row schemas.Row, at time.Time) error {
	_, err := s.AddOutcomes([]Outcome{{ID: id, Rows: []schemas.Row{row}}}, false, at)
	return err
}

// AddOutcomes stores outcomes as rows of the import FeedbackID, all of them or none. They are split
// by the shares of most imports. It skips those that it has already, so a caller may repeat itself.
// Further items of a basket get the inputs of its first item, and its time of arrival.
//
// Without replace, the error is ErrAnswered if nothing is new, or if an outcome that is no basket
// contradicts an earlier one. With replace, each outcome takes the place of the earlier one. If
// another row of the table has an outcome's key, its label counts as the earlier outcome.
func (s *Store) AddOutcomes(outcomes []Outcome, replace bool, at time.Time) (Taken, error) {
	return s.GrowByOutcomes(nil, outcomes, replace, at)
}

// GrowByOutcomes is AddOutcomes for rows of a growth of the table's schema, which may be nil. The
// table grows only if rows are stored, and not by those that are expired or blocked.
func (s *Store) GrowByOutcomes(
	g *growth.Growth, outcomes []Outcome, replace bool, at time.Time,
) (Taken, error) {
	return s.importer.GrowByOutcomes(g, outcomes, replace, at)
}

// Dialect returns how the table's earlier files were written.
func (s *Store) Dialect() (d dialects.Dialect, err error) { return s.importer.Dialect() }

// SetDialect stores how the table's files are written. It is for a file that was converted before
// its import; see Source.Unrelated.
func (s *Store) SetDialect(ctx context.Context, to dialects.Dialect) error {
	return s.importer.SetDialect(ctx, to)
}

// ImportLog says when the table took rows, and when it last refused a file. It reads only memory.
func (s *Store) ImportLog() importlog.Record { return s.table.ImportLog() }

// NoteRefusal records that a file for this table was refused before it reached Import. A table that
// cannot be written remembers it until it is closed.
func (s *Store) NoteRefusal(ctx context.Context, kind importlog.Kind) error {
	return s.table.NoteRefusal(ctx, kind)
}

// DryRun returns what SetSchema and then an import would do, or why they would fail, and changes
// nothing. With a nil schema the table keeps its own. With labels the file is that of ImportIDX.
func (t *Tables) DryRun(
	ctx context.Context, name string, schema *schemas.Schema, file, labels io.Reader, src Source,
) (done Imported, err error) {
	load := func(s *Store, schema *schemas.Schema) (err error) {
		done, err = s.importer.DryRun(ctx, schema, file, labels, src)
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

// wouldSet returns the table that SetSchema would give a schema, and that schema. If there is none
// yet, it calls load with a table that nobody else sees, and removes that again.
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
		t.mu.Unlock() // a pipe may be slow, and this table is never committed
		err = load(table, schema)
		t.mu.Lock()
	}
	return nil, nil, errors.Join(err, fresh.abort())
}

// SetServed tells the tables where to find the schemas of the releases that the node serves. They
// ask only until a table has its first file. Call it before the tables are used.
func (t *Tables) SetServed(schemas func() []*schemas.Schema) { t.served = schemas }

// servedSchemas returns the schemas of the served releases. t may be nil.
func (t *Tables) servedSchemas() []*schemas.Schema {
	if t == nil || t.served == nil {
		return nil
	}
	return t.served()
}
