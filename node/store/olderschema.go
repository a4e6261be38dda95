package store

import (
	"fmt"
	"sync"

	"choir.example/internal/data/schemas"
)

// counts caches how many rows fit an older schema.
type counts struct {
	mu      sync.Mutex
	imports uint64         // revision of the store when the rows were counted
	known   map[string]int // by part and schema
}

// terms translates the store's rows to another schema. It returns nil for the store's own schema.
func (sn *Snapshot) terms(schema *schemas.Schema) (*schemas.Terms, error) {
	own := sn.Schema()
	switch {
	case own == nil:
		return nil, ErrNoSchema
	case own.Digest() == schema.Digest():
		return nil, nil
	}
	if why := Misfit(own, schema); why != "" {
		return nil, fmt.Errorf("%s holds rows of another schema than %s: %s", sn.s.path, schema.Name,
			why)
	}
	return schemas.NewTerms(own, schema), nil
}

// RowsAs returns the rows of a part in terms of another schema, which the store's must fit; see
// Misfit and data.Terms. Values that the other schema does not know are missing. Rows that would
// then lack the label or a required value are left out.
func (s *Store) RowsAs(schema *schemas.Schema, part Part) ([]schemas.Row, error) {
	sn := s.snapshot(true)
	defer sn.Close()
	terms, err := sn.terms(schema)
	if err != nil {
		return nil, err
	}
	return sn.rowsIn(schema, terms, part)
}

// CountAs returns the number of rows that RowsAs returns. It reads the rows only if some may be
// left out, and then once until they change.
func (s *Store) CountAs(schema *schemas.Schema, part Part) (int, error) {
	sn := s.snapshot(true)
	defer sn.Close()
	terms, err := sn.terms(schema)
	if err != nil {
		return 0, err
	}
	if terms == nil || terms.Keep() {
		return s.Count(part)
	}
	digest := schema.Digest()
	key := string(part) + string(digest[:])
	s.counts.mu.Lock()
	defer s.counts.mu.Unlock()
	if now := sn.Revision(); s.counts.known == nil || s.counts.imports != now {
		s.counts.imports, s.counts.known = now, map[string]int{}
	}
	if n, known := s.counts.known[key]; known {
		return n, nil
	}
	n, converted, err := 0, make(schemas.Row, schema.Values()), part.check()
	if err == nil {
		err = sn.Scan(func(row schemas.Row, m *Meta) error {
			if m.Part == part && terms.Into(converted, row) {
				n++
			}
			return nil
		})
	}
	if err != nil {
		return 0, fmt.Errorf("read %s rows of %s: %w", part, s.path, err)
	}
	s.counts.known[key] = n
	return n, nil
}
