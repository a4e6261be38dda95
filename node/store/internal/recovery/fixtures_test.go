package recovery

import (
	"crypto/rand"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// toyTable returns a store with the toy schema and n training rows.
func toyTable(t testing.TB, dir string, n int) *fixture {
	t.Helper()
	s := openFixture(t, dir)
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	if n > 0 {
		importCSV(t, s, engine.Train, nodetest.CSV(n))
	}
	return s
}

func importCSV(t testing.TB, s *fixture, part engine.Part, csv string) {
	t.Helper()
	if _, err := importAs(t, s, part, csv, "good.csv"); err != nil {
		t.Fatal(err)
	}
}

// importAs imports a file into one split and returns the number of new rows.
func importAs(t testing.TB, s *fixture, part engine.Part, csv, name string) (int, error) {
	t.Helper()
	done, err := s.Import(t.Context(), strings.NewReader(csv),
		ingest.Source{Name: name, Part: part})
	return done.Added, err
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is a table with its importer.
type fixture struct {
	*table.Table
	*ingest.Importer
}

// openFixture opens the table in a directory, creating the data key if it does not exist.
func openFixture(t testing.TB, dir string) *fixture {
	t.Helper()
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	db, err := engine.Open(dir, engine.Config{Key: key})
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	opened := table.New(db, table.NewPolicy(dir, key))
	return &fixture{opened, ingest.New(opened, nil)}
}

// wantNothing checks that a table has the given number of imports, and has leaked no blob, key or
// snapshot.
func wantNothing(t *testing.T, s *fixture, imports int) {
	t.Helper()
	if err := s.TestHooks().CheckLeaks(); err != nil || len(s.List()) != imports {
		t.Errorf("%d imports, want %d; leaks: %v", len(s.List()), imports, err)
	}
}

// flipBlock flips a bit of a block's rows. The file's pages stay valid.
func flipBlock(t *testing.T, s *fixture, i int) {
	t.Helper()
	must(t, s.TestHooks().CorruptBlock(s.State().Blocks[i],
		func(b []byte) { b[len(b)-1] ^= 1 }))
}
