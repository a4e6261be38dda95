package store

import (
	"cmp"
	"errors"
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
