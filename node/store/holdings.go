package store

import (
	"choir.example/model/data"
)

// Holdings returns which items each owner has by the rows of all parts, in terms of a schema. It is
// nil unless the schema is that of a recommender. An unrelated store has no owners.
func (s *Store) Holdings(schema *data.Schema) (*data.Holdings, error) {
	none, own := data.NewHoldings(schema, nil), s.Schema()
	if none == nil || own == nil {
		return none, nil
	}
	terms := data.NewTerms(own, schema)
	if !terms.Related() {
		return none, nil
	}
	rows, err := s.readRows(Train, func(bool) bool { return true })
	if err != nil {
		return nil, err
	}
	for i, row := range rows {
		rows[i] = terms.Convert(row)
	}
	return data.NewHoldings(schema, rows), nil
}
