package store

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/data"
)

// ErrDealt says that an import's training rows cannot be told without its file's digest.
var ErrDealt = errors.New("which of its rows are held back depends on all others; " +
	"for a private job, delete it and import each part from a file of its own, with --part, " +
	"or give the schema a key")

// CheckUndealt returns ErrDealt if UndealtRows would.
func (s *Store) CheckUndealt() error { return s.state.Load().checkUndealt() }

// CheckUndealt returns ErrDealt if a private job cannot tell its rows.
func (sn *Snapshot) CheckUndealt() error { return sn.state.checkUndealt() }

func (st *state) checkUndealt() error {
	for _, r := range st.imports {
		if r.Shares.Train > 0 && r.Shares.Held > 0 && !r.ByKey {
			return fmt.Errorf("import %s: %w", r.File, ErrDealt)
		}
	}
	return nil
}

// Undealt reports whether a private job trains on block i, with all its rows but held ones.
func (sn *Snapshot) Undealt(i int) bool {
	return sn.state.byID(sn.state.inOrder()[i].owner).Shares.Train > 0
}

// UndealtRows returns the rows that a private job trains on, in terms of a schema. Shares deal rows
// by the digest of their file, so one row more would deal all others anew. An import with training
// rows therefore counts whole, with its validation rows. Only keys can hold some of its rows back.
func (s *Store) UndealtRows(schema *data.Schema) ([]data.Row, error) {
	sn := s.snapshot(true)
	defer sn.Close()
	terms, err := sn.terms(schema)
	if err != nil {
		return nil, err
	}
	if err := sn.CheckUndealt(); err != nil {
		return nil, err
	}
	rows, err := sn.copyRows(sn.Undealt, func(m *Meta) bool { return m.Part != Held })
	if terms != nil {
		var invalid []int
		convert(rows, terms, schema, func(i int) { invalid = append(invalid, i) })
		for _, i := range invalid {
			rows[i] = nil
		}
		rows = slices.DeleteFunc(rows, func(row data.Row) bool { return row == nil })
	}
	schema.Gather(rows)
	return rows, err
}
