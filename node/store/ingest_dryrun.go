package store

import (
	"cmp"
	"slices"

	"choir.example/internal/data/schemas"
)

// dryRun marks an import that is never committed.
type dryRun struct {
	schema *schemas.Schema // the table would get it first; may be nil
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
	held, next, err := s.planSchema(dry.schema)
	if err != nil {
		return nil, err
	}
	tx := s.Begin()
	if next != nil && next.schema != nil {
		err = cmp.Or(stageSchema(tx, next), tx.DryRun(held, next.schema))
	} else {
		err = tx.DryRun(held, nil)
	}
	if err != nil {
		tx.Abort()
		return nil, err
	}
	return tx, nil
}
