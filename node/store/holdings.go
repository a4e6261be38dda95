package store

import (
	"slices"

	"choir.example/model/data"
)

// Holdings returns which items each owner has by the rows of all parts, in terms of a schema. It is
// nil unless the schema is that of a recommender. A store of another schema has no owners.
func (s *Store) Holdings(schema *data.Schema) (*data.Holdings, error) {
	none := data.NewHoldings(schema, nil)
	if own := s.Schema(); none == nil || own == nil || !own.Covers(schema) {
		return none, nil
	}
	terms, err := s.terms(schema)
	if err != nil {
		return nil, err
	}
	rows, err := s.readRows(Train, func(bool) bool { return true })
	if err != nil {
		return nil, err
	}
	if terms != nil {
		rows = slices.DeleteFunc(rows, func(row data.Row) bool { return !terms.Put(row) })
	}
	return data.NewHoldings(schema, rows), nil
}
