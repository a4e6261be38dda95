package schemas_test

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/schemas"
)

// visitsOf returns a schema with a column of each kind that can grow.
func visitsOf(change func(s *schemas.Schema)) *schemas.Schema {
	s := &schemas.Schema{Name: "visits", Unit: "visit", Label: "bought", Columns: []schemas.Column{
		{Name: "price", Kind: schemas.Numeric, Min: 1, Max: 100},
		{Name: "source", Kind: schemas.Category, Categories: []string{"mail", "search"}},
		{Name: "customer", Kind: schemas.ID, Min: 1, Max: 3,
			Categories: []string{"u1", "u2", "u3"}},
		{Name: "item", Kind: schemas.ID, Min: 1, Max: 9},
		{Name: "seen", Kind: schemas.Sequence, Max: 9, Length: 3},
		{Name: "bought", Kind: schemas.Boolean, Required: true},
	}}
	change(s)
	return s
}

// grownVisits adds values to each column and reorders its vocabulary.
func grownVisits(s *schemas.Schema) {
	s.Columns[0].Min, s.Columns[0].Max = 0, 500
	s.Columns[1].Categories = []string{"advert", "search", "mail"}
	s.Columns[2].Categories, s.Columns[2].Max = []string{"u0", "u1", "u2", "u3", "u4"}, 5
	s.Columns[3].Max = 20
	s.Columns[4].Max = 20
}

func TestCovers(t *testing.T) {
	old := visitsOf(func(*schemas.Schema) {})
	grown := visitsOf(grownVisits)
	if err := grown.Validate(); err != nil {
		t.Fatal(err)
	}
	if !old.Covers(old) || !grown.Covers(old) || old.Covers(grown) {
		t.Error("the grown schema alone covers both")
	}
	for name, change := range map[string]func(s *schemas.Schema){
		"another name":  func(s *schemas.Schema) { s.Name = "sales" },
		"another label": func(s *schemas.Schema) { s.Label = "source" },
		"a required column more": func(s *schemas.Schema) {
			s.Columns = append(s.Columns,
				schemas.Column{Name: "age", Kind: schemas.Numeric, Max: 1, Required: true})
		},
		"another order": func(s *schemas.Schema) {
			s.Columns[0], s.Columns[1] = s.Columns[1],
				s.Columns[0]
		},
		"a narrower range": func(s *schemas.Schema) { s.Columns[0].Min = 2 },
		"a long tail":      func(s *schemas.Schema) { s.Columns[0].LongTail = true },
		"a category less": func(s *schemas.Schema) {
			s.Columns[1].Categories = []string{"mail",
				"advert"}
		},
		"a required value":    func(s *schemas.Schema) { s.Columns[1].Required = true },
		"ids without a list":  func(s *schemas.Schema) { s.Columns[2].Categories = nil },
		"ids that are hashed": func(s *schemas.Schema) { s.Columns[3].Hashed = true },
		"a longer sequence":   func(s *schemas.Schema) { s.Columns[4].Length = 4 },
		"another kind": func(s *schemas.Schema) {
			s.Columns[5] = schemas.Column{Name: "bought", Kind: schemas.Category,
				Categories: []string{"yes", "no"}, Required: true}
		},
	} {
		if visitsOf(change).Covers(old) {
			t.Errorf("%s counts as growth", name)
		}
	}
	hashed := func(top float64) *schemas.Column {
		return &schemas.Column{Name: "user", Kind: schemas.ID, Min: 1, Max: top,
			Hashed: true}
	}
	if !hashed(9).Covers(hashed(9)) || hashed(10).Covers(hashed(9)) {
		t.Error("more numbers for hashed ids count as growth, but would give each id another one")
	}
}

// Stored rows contain vocabulary indices, so these indices must not change when the schema grows.
func TestWordsKeepTheirPlaces(t *testing.T) {
	old := visitsOf(func(*schemas.Schema) {})
	s := visitsOf(grownVisits).After(old)
	if got, want := s.Columns[1].Categories,
		[]string{"mail", "search", "advert"}; !slices.Equal(got, want) {
		t.Errorf("categories %v, want %v", got, want)
	}
	if got, want := s.Columns[2].Categories,
		[]string{"u1", "u2", "u3", "u0", "u4"}; !slices.Equal(got, want) {
		t.Errorf("ids %v, want %v", got, want)
	}
	if err := s.Validate(); err != nil || !s.Covers(old) || !s.Covers(visitsOf(grownVisits)) {
		t.Errorf("%s: %v", s.Encode(), err)
	}
	if same := old.After(old); same.Digest() != old.Digest() {
		t.Errorf("%s has changed", same.Encode())
	}
}

func TestTerms(t *testing.T) {
	none := math.NaN()
	old, grown := visitsOf(func(*schemas.Schema) {}), visitsOf(grownVisits)
	older := schemas.NewTerms(grown, old)
	if !older.Keep() {
		t.Error("nothing that has grown is required, but rows could be left out")
	}
	for _, c := range []struct{ row, want schemas.Row }{
		{schemas.Row{50, 1, 2, 9, 0, 0, 4, 1}, schemas.Row{50, 1, 1, 9, 0, 0, 4, 1}}, // search, u1
		{schemas.Row{50, 2, 4, 1, 1, 2, 3, 0}, schemas.Row{50, 0, 3, 1, 1, 2, 3, 0}}, // mail, u3
		// advert and u4 are new
		{schemas.Row{.5, 0, 5, 10, 4, 12, 5, 1}, schemas.Row{none, none, none, none, 0, 4, 5, 1}},
		{schemas.Row{none, none, none, none, 0, 0, 0, 1},
			schemas.Row{none, none, none, none, 0, 0, 0, 1}},
	} {
		got := slices.Clone(c.row)
		if !older.Put(got) || !datatest.Equal(got, c.want) {
			t.Errorf("%v becomes %v, want %v", c.row, got, c.want)
		}
	}
	newer := schemas.NewTerms(old, grown)
	if row := (schemas.Row{50, 0, 3, 9, 0, 0, 4, 1}); !newer.Put(row) ||
		!datatest.Equal(row, schemas.Row{50, 2, 4, 9, 0, 0, 4, 1}) {
		t.Errorf("mail and u3 are %v in the grown schema", row)
	}
}

// A row without a required value, or without a label, is skipped.
func TestRowsWithoutRequiredValues(t *testing.T) {
	required := func(s *schemas.Schema) { s.Columns[1].Required = true }
	byItem := func(s *schemas.Schema) { s.Label = "item" }
	for name, c := range map[string]struct {
		change func(s *schemas.Schema)
		row    schemas.Row
	}{
		"required": {required, schemas.Row{50, 0, 2, 9, 0, 0, 4, 1}},
		"label":    {byItem, schemas.Row{50, 1, 2, 15, 0, 0, 4, 1}},
	} {
		terms := schemas.NewTerms(visitsOf(func(s *schemas.Schema) { grownVisits(s); c.change(s) }),
			visitsOf(c.change))
		if terms.Keep() || terms.Put(slices.Clone(c.row)) {
			t.Errorf("%s: a row without it is kept", name)
		}
		c.row[1], c.row[3] = 1, 9
		if !terms.Put(c.row) {
			t.Errorf("%s: a row that has it is left out", name)
		}
	}
}
