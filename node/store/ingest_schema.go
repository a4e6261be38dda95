package store

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// SetSchema sets the schema of the store's rows. A store with rows accepts only the same schema or
// one that has grown from it. Known categories then keep their numbers. A table with Grow also
// accepts a schema that has less than the table, and keeps the rest; see data.Schema.Join. A
// schema without a zone keeps that of the table, or takes that of a served release.
func (s *Store) SetSchema(schema *schemas.Schema) error {
	if err := schema.Validate(); err != nil {
		return err
	}
	s.mu.Lock()
	next, err := s.nextSchema(schema) // these answers do not wait for a long change
	s.mu.Unlock()
	if next == nil {
		return err
	}
	tx, err := s.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	s.mu.Lock()
	defer s.mu.Unlock()
	if next, err = s.nextSchema(schema); next == nil {
		return err
	}
	if err := commitSchema(tx, next); err != nil {
		return fmt.Errorf("set schema of %s: %w", s.path, err)
	}
	return nil
}

// schemaChange is what SetSchema stores.
type schemaChange struct {
	schema   *schemas.Schema // the store's own copy; nil if it has that schema already
	declared *Declared       // nil if the table needs no such record
}

// nextSchema returns nil if there is nothing to change. The caller holds mu.
func (s *Store) nextSchema(given *schemas.Schema) (_ *schemaChange, err error) {
	given = WithoutDigests(given)
	st, record := s.state.Load(), s.Declared()
	held, schema, next := st.Schema, given, &schemaChange{}
	switch {
	case held != nil && (len(st.Imports) > 0 || s.staging > 0):
		if schema, err = s.successor(held, given, record); err != nil {
			return nil, err
		}
		if record == nil && !held.Grow && given.Grow {
			next.declared = record.With(held).With(given)
		} else if record != nil || held.Grow {
			next.declared = record.With(given)
		}
	default:
		schema = s.withDefaultZone(held, given)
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
	case s.staging > 0:
		return nil, fmt.Errorf("an import into %s is under way with the old schema; "+
			"set the new one when it has finished", s.path)
	}
	next.schema = own
	return next, nil
}

// successor returns the schema that a table with rows has after it was given one.
func (s *Store) successor(held, given *schemas.Schema, record *Declared) (*schemas.Schema, error) {
	schema, older := given, held
	if held.Grow || given.Grow || record != nil {
		schema, older = given.Join(held)
	}
	if !schema.Covers(older) {
		return nil, fmt.Errorf("store %s holds rows of schema %s, which differs from schema %s: "+
			"%s; use the former, another directory, or delete all imports first",
			s.path, held.Name, schema.Name, SchemaDifference(schema, older, "store"))
	}
	return schema.After(older).WithZone(cmp.Or(given.Zone(), held.Zone())), nil
}

func commitSchema(tx *change, next *schemaChange) error {
	if err := stageSchema(tx, next); err != nil {
		return err
	}
	return tx.Commit()
}

func stageSchema(tx *change, next *schemaChange) (err error) {
	if next.declared == nil {
		tx.RemoveValue(declaredName)
	} else {
		err = tx.PutJSON(declaredName, next.declared)
	}
	if err == nil && next.schema != nil {
		err = cmp.Or(tx.InvalidateKeyIndex(next.schema), noteAddedColumns(tx, next.schema), clearFileZone(tx, next.schema),
			useArrowZones(tx, next.schema), noteHashedColumns(tx, next.schema))
		tx.SetSchema(next.schema)
	}
	return err
}

// addedColumnsValue holds the names of the columns that a table gained while it had rows, but for keys and
// owners, and of those that a file without keys lacked. A later export may have such a column for
// rows that were stored without it.
const addedColumnsValue = "gained columns"

// addedColumns returns these names. Without a sound record all columns count as old.
func addedColumns(tx *change) (names []string) {
	if b, _ := tx.Value(addedColumnsValue); json.Unmarshal(b, &names) != nil {
		return nil
	}
	return names
}

// noteAddedColumns records the new columns of the next schema.
func noteAddedColumns(tx *change, next *schemas.Schema) error {
	if len(tx.base.state.Imports) == 0 {
		tx.RemoveValue(addedColumnsValue)
		return nil
	}
	old := ColumnsByName(tx.schema)
	var names []string
	for i := range next.Columns {
		if n := &next.Columns[i]; old[n.Name] == nil && n.Kind != schemas.Key && !n.Owner {
			names = append(names, n.Name)
		}
	}
	return markColumnsAdded(tx, names)
}

// markColumnsAdded records columns that some stored rows came without.
func markColumnsAdded(tx *change, names []string) error {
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
