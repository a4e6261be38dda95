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
	// Return without taking the edit lock if the schema is rejected or nothing would change.
	if _, next, err := im.planSchema(schema); next == nil {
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

// planSchema returns the table's current schema, and the change that SetSchema would make. The
// change is nil if nothing would change, or if the given schema is nil.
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

// schemaChange holds the values that SetSchema will store.
type schemaChange struct {
	// `schema` is a private copy of the new schema. It is nil if the schema is unchanged.
	schema *schemas.Schema
	// `declared` is the updated record of the schemas that users have set on the table. It is nil
	// if the table needs no such record.
	declared *table.Declared
}

// nextSchema computes what SetSchema must store for the given schema. It returns nil if nothing
// would change. `importing` says whether an import is in progress. Call nextSchema from the
// callback of HoldStaging, so that no import can start or end meanwhile.
func (im *Importer) nextSchema(given *schemas.Schema, importing bool) (_ *schemaChange, err error) {
	given = table.WithoutDigests(schemas.WithoutHistoryColumns(given))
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
	own, err := schemas.ParseSchema(schema.Encode()) // a copy that the caller cannot modify
	same := err == nil && held != nil && held.Digest() == own.Digest()
	switch {
	case err != nil, same && next.declared.Equal(record):
		return nil, err
	case same:
		return next, nil
	case importing:
		return nil, fmt.Errorf("an import into %s is in progress with the old schema; set the new "+
			"schema when it has finished", im.table.Path())
	}
	next.schema = own
	return next, nil
}

// successor returns the schema that results when a non-empty table's current schema (`held`) is
// replaced with `given`. It returns an error if the stored rows would not match the resulting
// schema.
func (im *Importer) successor(
	held, given *schemas.Schema, record *table.Declared,
) (*schemas.Schema, error) {
	given, err := keepStatuses(held, given)
	if err != nil {
		return nil, err
	}
	if given, err = keepCellRules(held, given); err != nil {
		return nil, err
	}
	schema, older := given, held
	if held.Grow || given.Grow || record != nil {
		schema, older = given.Join(held)
	}
	if !schema.Covers(older) {
		return nil, fmt.Errorf("store %s holds rows of schema %s, which differs from schema %s: %s; "+
			"use the stored schema, use another directory, or delete all imports first",
			im.table.Path(), held.Name, schema.Name, table.SchemaDifference(schema, older, "store"))
	}
	schema = schema.After(older)
	// The label delay cannot be removed, because stored rows may be waiting or lack a label.
	schema.LabelDelay = cmp.Or(given.LabelDelay, held.LabelDelay)
	schema.SplitBy = cmp.Or(given.SplitBy, held.SplitBy)
	schema.FoldIDs = held.FoldIDs // a change would give stored ids other hashes
	return schema.WithZone(cmp.Or(given.Zone(), held.Zone())), nil
}

// keepCellRules returns the given schema with the table's settings for reading times and guests, so
// that a later file repeats the stored rows with the same values.
func keepCellRules(held, given *schemas.Schema) (*schemas.Schema, error) {
	next := *given
	next.Columns = slices.Clone(given.Columns)
	for i := range next.Columns {
		c := &next.Columns[i]
		k := schemas.ColumnIndex(held, c.Name)
		if k < 0 || held.Columns[k].Kind != c.Kind {
			continue
		}
		was := &held.Columns[k]
		at := slices.IndexFunc(held.Ignore,
			func(name string) bool { return schemas.HoldsTimeOfDay(c, name) })
		if len(was.TimeOfDay) == 0 && at >= 0 {
			return nil, fmt.Errorf("column %s: the stored rows lack the time of day in column %s; delete "+
				"all imports first, or remove timeOfDay", c.Name, held.Ignore[at])
		}
		schemas.AddTimesOfDay(c, was.TimeOfDay)
		c.Counter = c.Counter || was.Counter
		if c.Owner {
			c.Guests = schemas.JoinGuests(was.Guests, c.Guests)
		}
	}
	return &next, nil
}

// keepStatuses returns the given schema with the label's values that only the table lists, so that
// an older schema file does not undo the owner's declarations.
func keepStatuses(held, given *schemas.Schema) (*schemas.Schema, error) {
	if held.Label != given.Label {
		return given, nil
	}
	next := *given
	next.Columns = slices.Clone(given.Columns)
	was, label := held.LabelColumn(), next.LabelColumn()
	schemas.AddStatuses(label, was)
	// Without NoneOf, the table has stored every unlisted value as false.
	flips := was.OneOf != nil && was.NoneOf == nil && label.NoneOf != nil &&
		!slices.Equal(was.OneOf, label.OneOf)
	if flips || schemas.HasPending(was) && !schemas.HasPending(label) {
		return nil, fmt.Errorf("column %s: the new schema changes the meaning of stored labels; delete "+
			"all imports first", label.Name)
	}
	return &next, nil
}

func stageSchema(tx *table.Tx, next *schemaChange) (err error) {
	err = tx.SetDeclared(next.declared)
	if err == nil && next.schema != nil {
		err = cmp.Or(tx.InvalidateKeyIndex(next.schema), noteAddedColumns(tx, next.schema),
			clearFileZone(tx, next.schema),
			useArrowZones(tx, next.schema), noteHashedColumns(tx, next.schema))
		held := tx.Schema()
		tx.FitPredictions(next.schema)
		tx.SetSchema(next.schema)
		if err == nil && held != nil {
			err = applyRowRules(tx, held)
		}
	}
	return err
}

// applyRowRules updates the stored rows after the schema `held` has been replaced by one with a
// longer label delay, or whose groups are no longer coupled; see schemas.CouplesGroups.
func applyRowRules(tx *table.Tx, held *schemas.Schema) error {
	if schemas.CouplesGroups(held) && !schemas.CouplesGroups(tx.Schema()) {
		for _, r := range tx.Imports() {
			tx.EditImport(r.ID).Inherited = true
		}
	}
	if schemas.LabelDelay(tx.Schema()) > schemas.LabelDelay(held) {
		return tx.ApplyLongerDelay(context.Background())
	}
	return nil
}

// addedColumnsValue is the name under which the table stores a list of the columns that some stored
// rows may lack. The list helps to recognise those rows if a later file repeats them with these
// columns filled in. A column is listed in two cases:
//
//   - It was added when the table already had rows, and is not a key column or an owner column.
//   - It was missing from an imported file that had no key columns.
const addedColumnsValue = "gained columns"

// addedColumns returns the names of the columns that some stored rows may lack (see
// addedColumnsValue). It returns nil if the stored list is missing or invalid.
func addedColumns(tx *table.Tx) (names []string) {
	if b, _ := tx.Value(addedColumnsValue); json.Unmarshal(b, &names) != nil {
		return nil
	}
	return names
}

// noteAddedColumns records the columns that the new schema (next) adds, because the rows that are
// already stored lack them. It ignores key and owner columns.
func noteAddedColumns(tx *table.Tx, next *schemas.Schema) error {
	if len(tx.Base().Imports) == 0 {
		tx.RemoveValue(addedColumnsValue)
		return nil
	}
	old := table.ColumnsByName(tx.Schema())
	var names []string
	for i := range next.Columns {
		n := &next.Columns[i]
		if old[n.Name] == nil && !n.Owner && (n.Kind != schemas.Key || n.Entity && !n.Key) {
			names = append(names, n.Name)
		}
	}
	return markColumnsAdded(tx, names)
}

// markColumnsAdded records that some stored rows lack the named columns.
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
