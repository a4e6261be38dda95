package store

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"choir.example/internal/data/schemas"
)

// dryRun marks an import whose change is never committed.
type dryRun struct {
	schema *schemas.Schema // the table would get it first; may be nil
	// the table's schema before that, and after; next is nil if they are equal
	held, next *schemas.Schema
}

// identifies reports whether the schema has a key, an owner or texts, which a known file could bring.
func (d *dryRun) identifies() bool {
	return d != nil && d.schema != nil && slices.ContainsFunc(d.schema.Columns,
		func(c schemas.Column) bool { return c.Key || c.Owner || c.KeepsText() })
}

// DryRun returns what SetSchema and then an import would do, or why they would fail, and changes
// nothing. With a nil schema the table keeps its own. With labels the file is that of ImportIDX.
func (t *Tables) DryRun(
	ctx context.Context, name string, schema *schemas.Schema, file, labels io.Reader, src Source,
) (done Imported, err error) {
	load := func(s *Store, schema *schemas.Schema) (err error) {
		src.dry = &dryRun{schema: schema}
		if labels != nil {
			done, err = s.ImportIDX(ctx, file, labels, src)
		} else {
			done, err = s.Import(ctx, file, src)
		}
		if !done.Already {
			done.Import = Import{}
		}
		return err
	}
	var table *Store
	if schema == nil {
		table, err = t.Find(name)
	} else {
		table, schema, err = t.wouldSet(name, schema, load)
	}
	if err == nil && table != nil {
		err = load(table, schema)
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

// beginFor starts the change of an import. A dry run sees the table as if it had got its schema.
func (s *Store) beginFor(dry *dryRun) (*change, error) {
	if dry == nil {
		return s.begin(), nil
	}
	var next *schemaChange
	var err error
	s.mu.Lock()
	dry.held = s.Schema()
	if dry.schema != nil {
		next, err = s.nextSchema(dry.schema)
	}
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	c := s.begin()
	c.dry = dry
	if next != nil && next.schema != nil {
		dry.next = next.schema
		err = cmp.Or(c.stageSchema(next), c.pretend())
	}
	if err != nil {
		c.abort()
		return nil, err
	}
	return c, nil
}

// pretend gives the base of a dry run the schema that the table would have.
func (c *change) pretend() error {
	if c.dry == nil || c.dry.next == nil {
		return nil
	}
	st := c.base.state
	if st.schema != c.dry.held {
		return errors.New("the table's schema has changed in the meantime; try again")
	}
	c.s.pins.Lock()
	defer c.s.pins.Unlock()
	c.base.state = &state{root: st.root, version: st.version, revision: st.revision,
		restores: st.restores, schema: c.dry.next, shape: shapeOf(c.dry.next), imports: st.imports,
		blocks: st.blocks, values: st.values}
	return nil
}
