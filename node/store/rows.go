package store

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// Rows decrypts all rows of a part, in the order of import. Histories are gathered from the rows of
// all parts and imports. Its errors name rows by number and contain no values.
func (s *Store) Rows(part Part) ([]schemas.Row, error) {
	sn := s.snapshot(true)
	defer sn.Close()
	return sn.rowsIn(sn.Schema(), nil, part)
}

// rowsIn returns the rows of a part in a schema; terms is nil for the store's own. It converts rows
// before it gathers histories, so that these hold the newest known items, as in predictions.
func (sn *Snapshot) rowsIn(schema *schemas.Schema, terms *schemas.Terms, part Part) ([]schemas.Row, error) {
	gathers := schema != nil && schema.Gathers()
	var mine []bool
	err := part.check()
	var rows []schemas.Row
	if err == nil {
		rows, err = sn.copyRows(func(i int) bool { return gathers || sn.CountIn(i, part) > 0 },
			func(m *Meta) bool {
				if m.Part == part || gathers {
					mine = append(mine, m.Part == part)
				}
				return m.Part == part || gathers
			})
	}
	if err != nil {
		return nil, fmt.Errorf("read %s rows of %s: %w", part, sn.s.path, err)
	}
	if terms != nil {
		convert(rows, terms, schema, func(i int) { mine[i] = false })
	}
	if gathers {
		schema.Gather(rows)
	}
	kept := rows[:0]
	for i, row := range rows {
		if mine[i] {
			kept = append(kept, row)
		}
	}
	return slices.Clip(kept), nil
}

// convert turns rows into those of another schema, in their own memory if that is large enough. It
// calls invalid for each row that then lacks the label or a required value.
func convert(rows []schemas.Row, terms *schemas.Terms, to *schemas.Schema, invalid func(i int)) {
	out := make(schemas.Row, to.Values())
	for i, row := range rows {
		if !terms.Into(out, row) {
			invalid(i)
		}
		rows[i] = slices.Clip(append(row[:0], out...))
	}
}

// copyRows returns the wanted rows of the wanted blocks. A nil function wants all.
func (sn *Snapshot) copyRows(block func(i int) bool, row func(*Meta) bool) ([]schemas.Row, error) {
	rows := []schemas.Row{}
	var batch Batch
	for i := range sn.Blocks() {
		if block != nil && !block(i) {
			continue
		}
		if err := sn.Read(i, &batch); err != nil {
			return nil, err
		}
		if row != nil {
			batch.deleteFunc(func(k int) bool { return !row(&batch.Meta[k]) })
		}
		for values := range slices.Chunk(slices.Clone(batch.values), batch.width) {
			rows = append(rows, values)
		}
	}
	return rows, nil
}

// Count returns the number of rows in a part.
func (s *Store) Count(part Part) (n int, err error) {
	if err := part.check(); err != nil {
		return 0, fmt.Errorf("count %s rows of %s: %w", part, s.path, err)
	}
	return s.state.Load().count(part), nil
}
