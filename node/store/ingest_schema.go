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
	c, err := s.edit(context.Background())
	if err != nil {
		return err
	}
	defer c.abort()
	s.mu.Lock()
	defer s.mu.Unlock()
	if next, err = s.nextSchema(schema); next == nil {
		return err
	}
	if err := c.takeSchema(next); err != nil {
		return fmt.Errorf("set schema of %s: %w", s.path, err)
	}
	return nil
}

// schemaChange is what SetSchema stores.
type schemaChange struct {
	schema   *schemas.Schema // the store's own copy; nil if it has that schema already
	declared *declared       // nil if the table needs no such record
}

// nextSchema returns nil if there is nothing to change. The caller holds mu.
func (s *Store) nextSchema(given *schemas.Schema) (_ *schemaChange, err error) {
	given = withoutDigests(given)
	st, record := s.state.Load(), s.declared()
	held, schema, next := st.schema, given, &schemaChange{}
	switch {
	case held != nil && (len(st.imports) > 0 || s.underway > 0):
		if schema, err = s.successor(held, given, record); err != nil {
			return nil, err
		}
		if record == nil && !held.Grow && given.Grow {
			next.declared = record.with(held).with(given)
		} else if record != nil || held.Grow {
			next.declared = record.with(given)
		}
	default:
		schema = s.inPresentZone(held, given)
		if given.Grow {
			next.declared = next.declared.with(given)
		}
	}
	own, err := schemas.ParseSchema(schema.Encode()) // a copy that the caller cannot change
	same := err == nil && held != nil && held.Digest() == own.Digest()
	switch {
	case err != nil, same && next.declared.equal(record):
		return nil, err
	case same:
		return next, nil
	case s.underway > 0:
		return nil, fmt.Errorf("an import into %s is under way with the old schema; "+
			"set the new one when it has finished", s.path)
	}
	next.schema = own
	return next, nil
}

// successor returns the schema that a table with rows has after it was given one.
func (s *Store) successor(held, given *schemas.Schema, record *declared) (*schemas.Schema, error) {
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

func (c *change) takeSchema(next *schemaChange) error {
	if err := c.stageSchema(next); err != nil {
		return err
	}
	return c.commit()
}

func (c *change) stageSchema(next *schemaChange) (err error) {
	if next.declared == nil {
		c.remove(declaredName)
	} else {
		err = c.putJSON(declaredName, next.declared)
	}
	if err == nil && next.schema != nil {
		err = cmp.Or(c.changeKey(next.schema), c.noteGained(next.schema), c.leaveZone(next.schema),
			c.takeHoursAsWritten(next.schema), c.noteHashed(next.schema))
		c.setSchema(next.schema)
	}
	return err
}

// gainedName holds the names of the columns that a table gained while it had rows, but for keys and
// owners, and of those that a file without keys lacked. A later export may have such a column for
// rows that were stored without it.
const gainedName = "gained columns"

// gained returns these names. Without a sound record all columns count as old.
func (c *change) gained() (names []string) {
	if b, _ := c.value(gainedName); json.Unmarshal(b, &names) != nil {
		return nil
	}
	return names
}

// noteGained records the new columns of the next schema.
func (c *change) noteGained(next *schemas.Schema) error {
	if len(c.base.state.imports) == 0 {
		c.remove(gainedName)
		return nil
	}
	old := columnsOf(c.schema)
	var names []string
	for i := range next.Columns {
		if n := &next.Columns[i]; old[n.Name] == nil && n.Kind != schemas.Key && !n.Owner {
			names = append(names, n.Name)
		}
	}
	return c.addGained(names)
}

// addGained records columns that some stored rows came without.
func (c *change) addGained(names []string) error {
	if len(names) == 0 {
		return nil
	}
	known := c.gained()
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, names))))
	if len(all) == len(known) {
		return nil
	}
	return c.putJSON(gainedName, all)
}
