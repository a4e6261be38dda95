package inference

import (
	"maps"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestRequestsSpellIDsAsTheTableDoes(t *testing.T) {
	for _, table := range []bool{true, false} {
		format := &inputFormat{table: &schemas.Schema{FoldIDs: table}}
		if got := format.apply(&schemas.Schema{FoldIDs: !table}).FoldIDs; got != table {
			t.Errorf("the table has foldIds %v, but requests are read with %v", table, got)
		}
	}
}

func TestRequestsNameTheTimeOfDayAsTheTableDoes(t *testing.T) {
	schema := func(timeOfDay string) *schemas.Schema {
		s := &schemas.Schema{Label: "y", Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, TimeOfDay: []string{timeOfDay}},
			{Name: "y", Kind: schemas.Boolean}}}
		s.Complete()
		return s
	}
	table, release := schema("Uhrzeit"), schema("Time")
	if in := withoutIgnored(inputs{tensors: []Tensor{{Name: "Uhrzeit"}}}, table, release); len(in.tensors) != 1 {
		t.Error("the time of day is dropped as an ignored column")
	}
	rows, err := (&inputFormat{table: table}).apply(release).RowsFromInputs(1,
		maps.All(map[string][]any{"at": {"2026-03-01"}, "Uhrzeit": {"12:00"}}))
	if noon := 1772366400.0; err != nil || rows[0][0] != noon {
		t.Errorf("got %f, %v", rows, err)
	}
}

func TestRequestsRefuseWhatImportsRefuse(t *testing.T) {
	s := &schemas.Schema{Label: "y", FoldIDs: true, Columns: []schemas.Column{
		{Name: "at", Kind: schemas.Time, Zone: "America/New_York"},
		{Name: "customer", Owner: true},
		{Name: "y", Kind: schemas.Boolean}}}
	s.Complete()
	for _, c := range []struct{ input, value, want string }{
		{"at", "2020-01-05 10:00:00 CET", "is in CET, but would be read in America/New_York"},
		{"at", "2020-01-05 10:00:00 EST", ""},
		{"at", "2020-07-05 10:00:00 EDT", ""},
		{"customer", "1.000", ""},
	} {
		_, err := s.RowsFromInputs(1, maps.All(map[string][]any{c.input: {c.value}}))
		if (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.value, err, c.want)
		}
	}
}
