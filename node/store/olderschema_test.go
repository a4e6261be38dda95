package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// grow gives a store the extended schema and three rows with new values. The last row does not fit
// the older schema, because its income, which is required, is out of range.
func grow(t testing.TB, s *Store) {
	t.Helper()
	if err := s.SetSchema(nodetest.GrownSchema(t)); err != nil {
		t.Fatal(err)
	}
	importCSV(t, s, Train, nodetest.Header+"140,1,green,1,1\n30,2,pink,0,0\n30,1500000,red,0,0\n")
}

// When the schema grows, the rows keep their meaning.
func TestSchemaGrowsUnderRows(t *testing.T) {
	dir := t.TempDir()
	s := openTestStore(t, dir)
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	importCSV(t, s, Train, nodetest.Header+"20,100,blue,1,1\n")
	grow(t, s)
	if err := s.SetSchema(nodetest.GrownSchema(t)); err != nil {
		t.Errorf("the same schema again: %v", err)
	}
	nodetest.WantError(t, s.SetSchema(nodetest.Schema(t)),
		"column age ranges from 0 to 120, but the store expects 0 to 150")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, dir)
	if got, want := s.Schema().Columns[2].Categories,
		[]string{"red", "green", "blue", "pink"}; !slices.Equal(got, want) {
		t.Errorf("categories %v, want %v", got, want)
	}
	for schema, want := range map[*schemas.Schema]string{
		s.Schema():              "[[20 100 2 1 1] [140 1 1 1 1] [30 2 3 0 0] [30 1.5e+06 0 0 0]]",
		nodetest.GrownSchema(t): "[[20 100 3 1 1] [140 1 2 1 1] [30 2 0 0 0] [30 1.5e+06 1 0 0]]",
		nodetest.Schema(t):      "[[20 100 2 1 1] [NaN 1 1 1 1] [30 2 NaN 0 0]]",
	} {
		rows, err := s.RowsAs(schema, Train)
		if err != nil || fmt.Sprint(rows) != want {
			t.Errorf("%s: %v %v, want %s", schema.Encode(), rows, err, want)
		}
		if n, err := s.CountAs(schema, Train); err != nil || n != len(rows) {
			t.Errorf("%d rows are counted, want %d: %v", n, len(rows), err)
		}
	}
}

// The schema cannot change while an import uses it.
func TestSchemaDoesNotGrowUnderAnImport(t *testing.T) {
	s := toyStore(t, t.TempDir(), 0)
	during := &callWhenRead{strings.NewReader(nodetest.CSV(3)),
		func() {
			nodetest.WantError(t, s.SetSchema(nodetest.GrownSchema(t)), "an import into",
				"is in progress")
		}}
	if _, err := s.Import(t.Context(), during, Source{Name: "a.csv"}); err != nil {
		t.Fatal(err)
	}
	if err := s.SetSchema(nodetest.GrownSchema(t)); err != nil {
		t.Error(err)
	}
}
