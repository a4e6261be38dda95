package store

import (
	"fmt"

	"choir.example/model/data"
)

// Holdings returns which items each owner has by the rows of all parts, in terms of a schema. It is
// nil unless the schema is that of a recommender. An unrelated store has no owners.
func (s *Store) Holdings(schema *data.Schema) (*data.Holdings, error) {
	sn := s.snapshot(true)
	defer sn.Close()
	none, own := data.NewHoldings(schema, nil), sn.Schema()
	if none == nil || own == nil {
		return none, nil
	}
	terms := data.NewTerms(own, schema)
	if !terms.Related() {
		return none, nil
	}
	rows, err := sn.copyRows(nil, nil)
	if err != nil {
		return nil, fmt.Errorf("read rows of %s: %w", s.path, err)
	}
	for i, row := range rows {
		rows[i] = terms.Convert(row)
	}
	return data.NewHoldings(schema, rows), nil
}
