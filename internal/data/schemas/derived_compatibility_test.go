package schemas

import (
	"slices"
	"testing"
)

func TestCompatibilityOfOrderSchemas(t *testing.T) {
	orders := func(change func(s *Schema)) *Schema {
		s := &Schema{Name: "orders", Unit: "line", Label: "status", Columns: []Column{
			{Name: "status", OneOf: []string{"fraud"}}, {Name: "at", Kind: Time},
			{Name: "due", Since: "at", Max: 9}, {Name: "order", Key: true}}}
		change(s)
		s.Complete()
		if err := s.Validate(); err != nil {
			t.Fatal(err)
		}
		return s
	}
	old := orders(func(*Schema) {})
	for name, c := range map[string]struct {
		change     func(s *Schema)
		compatible bool
	}{
		"a key becomes the group": {func(s *Schema) { s.Columns[3].Group = true }, true},
		"a new group with inherit": {func(s *Schema) {
			s.Columns[2].Inherit = true
			s.Columns = slices.Insert(s.Columns, 0, Column{Name: "basket", Group: true})
		}, true},
		"label delay":  {func(s *Schema) { s.LabelDelay = "30d" }, true},
		"other values": {func(s *Schema) { s.Columns[0].OneOf = []string{"late"} }, false},
		"filled":       {func(s *Schema) { s.Columns[0] = Column{Name: "status", Filled: true} }, false},
		"other unit":   {func(s *Schema) { s.Columns[2].Duration = "hours" }, false},
		"not derived":  {func(s *Schema) { s.Columns[2] = Column{Name: "due", Kind: Numeric, Max: 9} }, false},
	} {
		s := orders(c.change)
		got := []bool{s.Covers(old), SameInputs(s, old),
			NewTerms(s, old.WithoutKeys()).Related(), NewTerms(old, s.WithoutKeys()).Related()}
		if !s.Covers(s.WithoutKeys()) {
			t.Errorf("%s: the table does not cover its own job", name)
		}
		if slices.Contains(got, !c.compatible) {
			t.Errorf("%s: got %v; want only %v", name, got, c.compatible)
		}
	}
}
