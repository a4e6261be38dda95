package growth

import (
	"testing"

	"choir.example/internal/data/schemas"
)

func TestAFullListCountsItsBlankedPlaces(t *testing.T) {
	names := []string{"a", "b"}
	for len(names) < schemas.MaxCategories {
		names = append(names, schemas.Placeholder(len(names)))
	}
	schema := &schemas.Schema{Columns: []schemas.Column{{Name: "x", Kind: schemas.Category,
		Categories: names}}}
	got := (&Growth{schema: schema}).whyUnknown(&schema.Columns[0])
	if want := "the column has reached its limit of 1024 values, including 1022 places reserved for " +
		"removed values"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
