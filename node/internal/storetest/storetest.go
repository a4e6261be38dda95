// Package storetest opens and fills stores for tests in packages other than store.
package storetest

import (
	"cmp"
	"crypto/rand"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Open opens the store in a directory. It is closed when the test ends.
func Open(t testing.TB, dir string) *store.Store {
	t.Helper()
	return Tables(t, dir).Main()
}

// Tables opens the tables in a directory. They are closed when the test ends.
func Tables(t testing.TB, dir string) *store.Tables {
	t.Helper()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.OpenTables(dir, box)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// New opens a store with the toy schema and n training rows.
func New(t testing.TB, dir string, n int) *store.Store {
	t.Helper()
	return Fill(t, Open(t, dir), n)
}

// Fill sets a store's schema to the toy schema and imports n training rows.
func Fill(t testing.TB, s *store.Store, n int) *store.Store {
	t.Helper()
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	if n > 0 {
		Import(t, s, store.Train, nodetest.CSV(n))
	}
	return s
}

// Import adds CSV text to one split, as an export of new and changed rows that need not be
// plausible.
func Import(t testing.TB, s *store.Store, part store.Part, csv string) {
	t.Helper()
	ImportAs(t, s, store.Source{Part: part, Exports: store.ExportsRows,
		CSV: readers.CSV{AsIs: true}}, csv)
}

// ImportAs imports CSV text with the given flags.
func ImportAs(t testing.TB, s *store.Store, src store.Source, csv string) {
	t.Helper()
	src.Name = "good.csv"
	if _, err := s.Import(t.Context(), strings.NewReader(csv), src); err != nil {
		t.Fatal(err)
	}
}

// WantCount checks the number of rows in a split.
func WantCount(t testing.TB, s *store.Store, part store.Part, want int) {
	t.Helper()
	if n, err := s.Count(part); err != nil || n != want {
		t.Errorf("%d %s rows (%v), want %d", n, part, err, want)
	}
}

// Rows returns the rows of all splits in stored order, converted to the given schema. If schema is
// nil, the store's own schema is used.
//
// Tests of prediction feedback must read all splits. Feedback is stored as a row, and the random id
// of the prediction determines which split that row goes to.
func Rows(s *store.Store, schema *schemas.Schema) (rows []schemas.Row, err error) {
	sn := s.Snapshot()
	defer sn.Close()
	schema = cmp.Or(schema, sn.Schema())
	terms := schemas.NewTerms(sn.Schema(), schema)
	err = sn.Scan(func(row schemas.Row, _ *store.Meta) error {
		converted := make(schemas.Row, schema.Values())
		if schema == sn.Schema() {
			rows = append(rows, slices.Clone(row))
		} else if terms.Into(converted, row) {
			rows = append(rows, converted)
		}
		return nil
	})
	schema.Gather(rows)
	return rows, err
}

// WantRows checks the total number of rows in all splits.
func WantRows(t testing.TB, s *store.Store, want int) {
	t.Helper()
	if rows, err := Rows(s, nil); err != nil || len(rows) != want {
		t.Errorf("%d rows (%v), want %d", len(rows), err, want)
	}
}
