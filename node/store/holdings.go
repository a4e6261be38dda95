package store

import (
	"fmt"

	"choir.example/internal/data/schemas"
)

// Holdings returns which items each owner has by the rows of all parts, in terms of a schema. It is
// nil unless the schema is that of a recommender. An unrelated store has no owners.
func (s *Store) Holdings(schema *schemas.Schema) (*schemas.Holdings, error) {
	return s.NewestHoldings(schema, 0)
}

// NewestHoldings is Holdings by the rows that arrived last, at most so many; 0 means all. It holds
// one block of rows at a time.
func (s *Store) NewestHoldings(schema *schemas.Schema, most int) (*schemas.Holdings, error) {
	sn := s.snapshot(true)
	defer sn.Close()
	h, own := schemas.NewHoldings(schema, nil), sn.Schema()
	if h == nil || own == nil {
		return h, nil
	}
	terms, converted := schemas.NewTerms(own, schema), make(schemas.Row, schema.Values())
	if !terms.Related() {
		return h, nil
	}
	skip := 0
	if most > 0 {
		skip = sn.Count(Train) + sn.Count(Validation) + sn.Count(Held) - most
	}
	if err := sn.Scan(func(row schemas.Row, _ *Meta) error {
		if skip--; skip < 0 {
			terms.Into(converted, row) // a row that lacks other values still tells an item
			h.Add(converted)
		}
		return nil
	}); err != nil {
		return nil, fmt.Errorf("read rows of %s: %w", s.path, err)
	}
	return h, nil
}
