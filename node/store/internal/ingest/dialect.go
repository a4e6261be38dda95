package ingest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// Dialect returns how the table's earlier files were written.
func (im *Importer) Dialect() (d dialects.Dialect, err error) {
	b, err := im.table.Value(table.DialectValue)
	if err != nil || b == nil {
		return d, err
	}
	return d, json.Unmarshal(b, &d)
}

// SetDialect stores how the table's files are written.
func (im *Importer) SetDialect(ctx context.Context, to dialects.Dialect) error {
	tx, err := im.table.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	if err := editDialect(tx, func(d *dialects.Dialect) { *d = to }); err != nil {
		return err
	}
	return tx.Commit()
}

// formatOptions adds to the settings of a source what the table remembers. A file may bring its
// zone only to an empty table: stored rows, and requests to their models, have their hours in the
// old one. While a release is served, only a zone that a person has named counts, and UTC does not.
func (im *Importer) formatOptions(src *Source, served bool) (readers.CSV, error) {
	how := src.CSV
	named := how.Zone != "" && !timezone.IsUTC(how.Zone)
	how.SetsZone = im.takesFirstFile(src) && (named || !served)
	if src.Unrelated {
		return how, nil
	}
	dialect, err := im.Dialect()
	how.Earlier = &dialect
	return how, err
}

func (im *Importer) takesFirstFile(src *Source) bool {
	return !src.batch && isEmpty(im.table.State())
}

// hasFileImport reports whether a file was imported. Feedback and batches may have brought rows
// before.
func hasFileImport(st *engine.State) bool {
	return slices.ContainsFunc(st.Imports,
		func(r *engine.ImportRecord) bool { return !r.Feedback && !r.Open })
}

func isEmpty(st *engine.State) bool {
	return !slices.ContainsFunc(engine.Parts(), func(p engine.Part) bool { return st.Count(p) > 0 })
}

// zoneNotes says what has become of a file's zone.
func zoneNotes(schema *schemas.Schema, how readers.CSV, read validate.Skipped) []string {
	switch {
	case read.Zone != "":
		return []string{"the table's zone is now " + read.Zone +
			"; imports, requests and feedback take hours and days in it; " +
			"a release takes them so outside a node only if the job's schema has that zone too"}
	case schema.Zone() == "" && how.Zone != "" && how.Earlier != nil &&
		how.Zone != how.Earlier.Zone && hasTimeParts(schema):
		return []string{fmt.Sprintf("the table has no zone, and takes hours and days as they are "+
			"written; choir data schema --zone %s gives it one, also for requests", how.Zone)}
	}
	return nil
}

// saveDialect stores what a file has said about itself. The transaction holds the edit lock.
func saveDialect(tx *table.Tx, read validate.Skipped) error {
	if read.Zone != "" && tx.Schema().Zone() != read.Zone {
		if !isEmpty(tx.Base()) {
			return errors.New("the table has got its first rows in the meantime; try again")
		}
		tx.SetSchema(tx.Schema().WithZone(read.Zone))
	}
	if read.Dialect == nil {
		return nil
	}
	return editDialect(tx, func(d *dialects.Dialect) { *d = *read.Dialect })
}

// clearFileZone prepares a change of the schema. If that brings another zone, the one that earlier
// files were said to be in no longer holds.
func clearFileZone(tx *table.Tx, next *schemas.Schema) error {
	if tx.Schema() == nil || next.Zone() == tx.Schema().Zone() {
		return nil
	}
	return editDialect(tx, func(d *dialects.Dialect) {
		if d.Zone == tx.Schema().Zone() {
			d.Zone = ""
		}
	})
}

// useArrowZones prepares a change of the schema. A table that starts without a zone takes the
// hours of all Parquet files as a request would write them.
func useArrowZones(tx *table.Tx, next *schemas.Schema) error {
	if next.Zone() != "" || !hasTimeParts(next) || !isEmpty(tx.Base()) {
		return nil
	}
	return editDialect(tx, func(d *dialects.Dialect) { d.ArrowZones = true })
}

func editDialect(tx *table.Tx, edit func(*dialects.Dialect)) error {
	var old dialects.Dialect
	b, err := tx.Value(table.DialectValue)
	if b != nil {
		err = errors.Join(err, json.Unmarshal(b, &old))
	}
	d := old
	edit(&d)
	if err != nil || d == old {
		return err
	}
	return tx.PutJSON(table.DialectValue, d)
}
