package ingest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/table"
)

// SetSchema sets the schema of the store's rows. See store.Store.SetSchema.
func (im *Importer) SetSchema(schema *schemas.Schema) error {
	if err := schema.Validate(); err != nil {
		return err
	}
	if _, next, err := im.planSchema(schema); next == nil { // without waiting for the edit lock
		return err
	}
	tx, err := im.table.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	return im.table.HoldStaging(func(importing bool) error {
		next, err := im.nextSchema(schema, importing)
		if next == nil {
			return err
		}
		if err = stageSchema(tx, next); err == nil {
			err = tx.Commit()
		}
		if err != nil {
			return fmt.Errorf("set schema of %s: %w", im.table.Path(), err)
		}
		return nil
	})
}

// planSchema returns the table's schema, and what SetSchema would change now. next is nil if that
// is nothing, or if given is nil.
func (im *Importer) planSchema(
	given *schemas.Schema,
) (held *schemas.Schema, next *schemaChange, _ error) {
	err := im.table.HoldStaging(func(importing bool) (err error) {
		held = im.table.Schema()
		if given != nil {
			next, err = im.nextSchema(given, importing)
		}
		return err
	})
	return held, next, err
}

// schemaChange is what SetSchema stores.
type schemaChange struct {
	schema   *schemas.Schema // the store's own copy; nil if it has that schema already
	declared *table.Declared // nil if the table needs no such record
}

// nextSchema returns nil if there is nothing to change. It runs within HoldStaging.
func (im *Importer) nextSchema(given *schemas.Schema, importing bool) (_ *schemaChange, err error) {
	given = table.WithoutDigests(given)
	st, record := im.table.State(), im.table.Declared()
	held, schema, next := st.Schema, given, &schemaChange{}
	switch {
	case held != nil && (len(st.Imports) > 0 || importing):
		if schema, err = im.successor(held, given, record); err != nil {
			return nil, err
		}
		if record == nil && !held.Grow && given.Grow {
			next.declared = record.With(held).With(given)
		} else if record != nil || held.Grow {
			next.declared = record.With(given)
		}
	default:
		schema = im.withDefaultZone(held, given)
		if given.Grow {
			next.declared = next.declared.With(given)
		}
	}
	own, err := schemas.ParseSchema(schema.Encode()) // a copy that the caller cannot change
	same := err == nil && held != nil && held.Digest() == own.Digest()
	switch {
	case err != nil, same && next.declared.Equal(record):
		return nil, err
	case same:
		return next, nil
	case importing:
		return nil, fmt.Errorf("an import into %s is under way with the old schema; "+
			"set the new one when it has finished", im.table.Path())
	}
	next.schema = own
	return next, nil
}

// successor returns the schema that a table with rows has after it was given one.
func (im *Importer) successor(
	held, given *schemas.Schema, record *table.Declared,
) (*schemas.Schema, error) {
	schema, older := given, held
	if held.Grow || given.Grow || record != nil {
		schema, older = given.Join(held)
	}
	if !schema.Covers(older) {
		return nil, fmt.Errorf("store %s holds rows of schema %s, which differs from schema %s: "+
			"%s; use the former, another directory, or delete all imports first",
			im.table.Path(), held.Name, schema.Name, table.SchemaDifference(schema, older, "store"))
	}
	return schema.After(older).WithZone(cmp.Or(given.Zone(), held.Zone())), nil
}

func stageSchema(tx *table.Tx, next *schemaChange) (err error) {
	err = tx.SetDeclared(next.declared)
	if err == nil && next.schema != nil {
		err = cmp.Or(tx.InvalidateKeyIndex(next.schema), noteAddedColumns(tx, next.schema),
			clearFileZone(tx, next.schema),
			useArrowZones(tx, next.schema), noteHashedColumns(tx, next.schema))
		tx.SetSchema(next.schema)
	}
	return err
}

// addedColumnsValue holds the names of the columns that a table gained while it had rows, but for
// keys and owners, and of those that a file without keys lacked. A later export may have such a
// column for rows that were stored without it.
const addedColumnsValue = "gained columns"

// addedColumns returns these names. Without a sound record all columns count as old.
func addedColumns(tx *table.Tx) (names []string) {
	if b, _ := tx.Value(addedColumnsValue); json.Unmarshal(b, &names) != nil {
		return nil
	}
	return names
}

// noteAddedColumns records the new columns of the next schema.
func noteAddedColumns(tx *table.Tx, next *schemas.Schema) error {
	if len(tx.Base().Imports) == 0 {
		tx.RemoveValue(addedColumnsValue)
		return nil
	}
	old := table.ColumnsByName(tx.Schema())
	var names []string
	for i := range next.Columns {
		if n := &next.Columns[i]; old[n.Name] == nil && n.Kind != schemas.Key && !n.Owner {
			names = append(names, n.Name)
		}
	}
	return markColumnsAdded(tx, names)
}

// markColumnsAdded records columns that some stored rows came without.
func markColumnsAdded(tx *table.Tx, names []string) error {
	if len(names) == 0 {
		return nil
	}
	known := addedColumns(tx)
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, names))))
	if len(all) == len(known) {
		return nil
	}
	return tx.PutJSON(addedColumnsValue, all)
}
