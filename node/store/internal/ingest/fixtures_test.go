package ingest

import (
	"context"
	"crypto/rand"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// growingTable returns a table with the columns kind, n and y, followed by any extra columns.
func growingTable(t testing.TB, more ...schemas.Column) *fixture {
	schema := &schemas.Schema{Name: "shop", Unit: "order", Label: "y", Grow: true,
		Columns: append([]schemas.Column{
			{Name: "kind", Kind: schemas.Category, Categories: []string{"shoes"}},
			{Name: "n", Kind: schemas.Numeric, Max: 7},
			{Name: "y", Kind: schemas.Boolean, Required: true}}, more...)}
	schema.Complete()
	s := openFixture(t, t.TempDir())
	must(t, s.SetSchema(schema))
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
	done, err := s.Import(t.Context(), strings.NewReader(csv), Source{Name: name, Part: part})
	return done.Added, err
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var (
	orderKey   = schemas.Column{Name: "id", Key: true}
	orderOwner = schemas.Column{Name: "customer", Owner: true}
)

// fixture is a table with its importer.
type fixture struct {
	*table.Table
	*Importer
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
	return &fixture{opened, New(opened, nil)}
}

func reopen(t *testing.T, s *fixture) *fixture {
	t.Helper()
	must(t, s.Close())
	return openFixture(t, filepath.Dir(s.Path()))
}

// Append stores a batch, and waits until it is durable.
func (s *fixture) Append(
	ctx context.Context, r io.Reader, src Source, token string,
) (Appended, error) {
	return s.QueueAppend(ctx, r, src, token, func(Appended) {})()
}
