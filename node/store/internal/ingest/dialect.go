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

// Dialect returns the format options that the table has saved from earlier files.
func (im *Importer) Dialect() (d dialects.Dialect, err error) {
	b, err := im.table.Value(table.DialectValue)
	if err != nil || b == nil {
		return d, err
	}
	return d, json.Unmarshal(b, &d)
}

// SetDialect replaces the table's saved format options.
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

// formatOptions combines a source's format options with those that the table has saved.
//
// It also decides whether the file may set the table's time zone. The table must be empty, because
// the hours of the day in stored rows were computed in the existing zone. If the node serves a
// release (`served` is true), there is a second condition: the user must have specified a zone
// other than UTC.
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

// hasFileImport reports whether any file has been imported. Rows from feedback and batches do not
// count.
func hasFileImport(st *engine.State) bool {
	return slices.ContainsFunc(st.Imports,
		func(r *engine.ImportRecord) bool { return !r.Feedback && !r.Open })
}

func isEmpty(st *engine.State) bool {
	return st.Waiting() == 0 &&
		!slices.ContainsFunc(engine.Parts(), func(p engine.Part) bool { return st.Count(p) > 0 })
}

// zoneNotes returns notes for the user on how a file's time zone affected the table.
func zoneNotes(schema *schemas.Schema, how readers.CSV, read validate.Skipped) []string {
	switch {
	case read.Zone != "":
		return []string{"the table's time zone is now " + read.Zone +
			"; hours and days are computed in this zone for imports, prediction requests and feedback; " +
			"for a release that is used outside a node, set the same zone in the job's schema"}
	case schema.Zone() == "" && how.Zone != "" && how.Earlier != nil &&
		how.Zone != how.Earlier.Zone && hasTimeParts(schema):
		return []string{fmt.Sprintf("the table has no time zone, so hours and days are used as "+
			"written; to set a zone for both imports and prediction requests, run choir data schema "+
			"--zone %s",
			how.Zone)}
	}
	return nil
}

// saveDialect stores the time zone and format options found while reading a file. The transaction
// must hold the edit lock.
func saveDialect(tx *table.Tx, read validate.Skipped) error {
	if read.Zone != "" && tx.Schema().Zone() != read.Zone {
		if !isEmpty(tx.Base()) {
			return errors.New("cannot set the table's time zone, because other rows were added during " +
				"this import; try again")
		}
		tx.SetSchema(tx.Schema().WithZone(read.Zone))
	}
	if read.Dialect == nil {
		return nil
	}
	return editDialect(tx, func(d *dialects.Dialect) { *d = *read.Dialect })
}

// clearFileZone removes the time zone from the table's saved format options if a schema change
// makes it outdated. The saved zone is outdated if it equals the old schema's zone and the new
// schema has a different zone. Call clearFileZone before the schema is replaced.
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

// useArrowZones makes an empty table read Parquet timestamps in each file's own time zone, by
// setting the format option ArrowZones. Hours of the day are then in local time, as they are in
// prediction requests.
//
// It does nothing if the new schema (`next`) has a time zone. Call it before the schema is
// replaced.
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
