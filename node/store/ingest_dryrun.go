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
		return s.Begin(), nil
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
	tx := s.Begin()
	tx.dry = dry
	if next != nil && next.schema != nil {
		dry.next = next.schema
		err = cmp.Or(stageSchema(tx, next), tx.assumeSchema())
	}
	if err != nil {
		tx.Abort()
		return nil, err
	}
	return tx, nil
}

// assumeSchema gives the base of a dry run the schema that the table would have.
func (tx *change) assumeSchema() error {
	if tx.dry == nil || tx.dry.next == nil {
		return nil
	}
	st := tx.base.state
	if st.Schema != tx.dry.held {
		return errors.New("the table's schema has changed in the meantime; try again")
	}
	tx.db.pins.Lock()
	defer tx.db.pins.Unlock()
	tx.base.state = &State{root: st.root, version: st.version, Revision: st.Revision,
		restores: st.restores, Schema: tx.dry.next, Shape: ShapeOf(tx.dry.next), Imports: st.Imports,
		Blocks: st.Blocks, values: st.values}
	return nil
}
