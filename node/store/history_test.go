package store

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
)

// A customer's history includes rows from other files and splits, in whatever order they arrived,
// and excludes deleted rows.
func TestHistoriesReachOverFiles(t *testing.T) {
	schema, err := schemas.ParseSchema(
		[]byte(`{"name":"s","unit":"purchase","label":"item","columns":[` +
			`{"name":"customer","kind":"id","min":1,"max":9,"owner":true},{"name":"at","kind":"time"},` +
			`{"name":"history","kind":"sequence","length":3,"max":9,"of":"item","by":"customer"},` +
			`{"name":"item","kind":"id","min":1,"max":9}]}`))
	if err != nil {
		t.Fatal(err)
	}
	s := openTestStore(t, t.TempDir())
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	add := func(name string, part Part, rows string) Imported {
		t.Helper()
		i, err := s.Import(t.Context(), strings.NewReader("customer,at,item\n"+rows),
			Source{Name: name, Part: part})
		if err != nil {
			t.Fatal(err)
		}
		return i
	}
	add("tuesday.csv", Train, "1,20,5\n2,21,6\n1,22,7\n")
	monday := add("monday.csv", Validation, "1,10,3\n")
	add("wednesday.csv", Train, "1,30,8\n")
	// Add feedback for a request that had a history but no customer.
	if err := s.AddExample("p", schemas.Row{math.NaN(), 40, 0, 1, 2, 4},
		time.Unix(0, 0)); err != nil {
		t.Fatal(err)
	}
	histories := func(part Part) string {
		t.Helper()
		rows, err := s.Rows(part)
		if err != nil {
			t.Fatal(err)
		}
		var all []string
		for _, row := range rows {
			all = append(all, fmt.Sprint(row[2:]))
		}
		return strings.Join(all, " ")
	}
	if got, want := histories(Train),
		"[0 0 3 5] [0 0 0 6] [0 3 5 7] [3 5 7 8] [0 1 2 4]"; got != want {
		t.Errorf("histories and items %s, want %s", got, want)
	}
	if got, want := histories(Validation), "[0 0 0 3]"; got != want {
		t.Errorf("histories and items %s, want %s", got, want)
	}
	if _, err := s.Delete(monday.Import.ID); err != nil {
		t.Fatal(err)
	}
	if got, want := histories(Train),
		"[0 0 0 5] [0 0 0 6] [0 0 5 7] [0 5 7 8] [0 1 2 4]"; got != want {
		t.Errorf("after monday is deleted %s, want %s", got, want)
	}
}
