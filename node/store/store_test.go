package store

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	randv2 "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

// openIn opens the store in a directory, using that directory's data key.
func openIn(dir string) (*Store, error) {
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		return nil, err
	}
	return Open(dir, box)
}

func openTestStore(t testing.TB, dir string) *Store {
	t.Helper()
	s, err := openIn(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// toyStore returns a store with the toy schema and n training rows.
func toyStore(t testing.TB, dir string, n int) *Store {
	t.Helper()
	s := openTestStore(t, dir)
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	if n > 0 {
		importCSV(t, s, Train, nodetest.CSV(n))
	}
	return s
}

func importCSV(t testing.TB, s *Store, part Part, csv string) {
	t.Helper()
	src := Source{Name: "good.csv", Part: part, Exports: ExportsRows, CSV: readers.CSV{AsIs: true}}
	if _, err := s.Import(t.Context(), strings.NewReader(csv), src); err != nil {
		t.Fatal(err)
	}
}

// importAs imports a file into one split and returns the number of new rows.
func importAs(t testing.TB, s *Store, part Part, csv, name string) (int, error) {
	t.Helper()
	done, err := s.Import(t.Context(), strings.NewReader(csv),
		Source{Name: name, Part: part, Exports: ExportsRows})
	return done.Added, err
}

func wantCount(t testing.TB, s *Store, part Part, want int) {
	t.Helper()
	n, err := s.Count(part)
	rows, err2 := s.Rows(part)
	if err != nil || err2 != nil || n != want || len(rows) != want {
		t.Errorf("%s: count %d (%v), %d rows (%v), want %d", part, n, err, len(rows), err2, want)
	}
}

func TestStoreKeepsRows(t *testing.T) {
	dir := t.TempDir()
	s := toyStore(t, dir, 0)
	csv := "y,colour,age,note,income,member\ntrue,blue,,a note,12.25,0\nno,,99,,0,\n"
	for _, part := range Parts() {
		csv += "\n" // an identical file would be skipped
		if n, err := importAs(t, s, part, csv, "a.csv"); n != 2 || err != nil {
			t.Fatalf("import: %d, %v", n, err)
		}
	}
	importCSV(t, s, Held, nodetest.CSV(3))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, dir)
	if s.Schema() == nil || s.Schema().Digest() != nodetest.Schema(t).Digest() {
		t.Error("the schema did not survive")
	}
	wantCount(t, s, Train, 2)
	wantCount(t, s, Validation, 2)
	wantCount(t, s, Held, 5)
	rows, err := s.Rows(Train)
	if err != nil {
		t.Fatal(err)
	}
	nan := math.NaN()
	if got, want := fmt.Sprint(rows),
		fmt.Sprint([]schemas.Row{{nan, 12.25, 2, 0, 1}, {99, 0, nan, nan, 0}}); got != want {
		t.Errorf("rows are %v, want %v", got, want)
	}
}

// A bad row anywhere in a file aborts the whole import. The error names the file, line and column.
func TestImportIsAllOrNothing(t *testing.T) {
	s := toyStore(t, t.TempDir(), 4)
	many := nodetest.CSV(3000)
	for name, c := range map[string]struct {
		csv  string
		says []string
	}{
		"a text for a number, at the end": {many + "abc,1,red,1,1\n",
			[]string{"bad.csv:3002", "column age", "not a number"}},
		"not a number, and required": {many + "1,NaN,red,1,1\n",
			[]string{"bad.csv:3002", "column income", "missing"}},
		"infinite": {nodetest.Header + "Inf,1,red,1,1\n",
			[]string{"bad.csv:2", "column age"}},
		"out of range": {nodetest.Header + "1,1e30,red,1,1\n",
			[]string{"bad.csv:2", "column income", "outside [0, 1e+06]"}},
		"beyond every number": {nodetest.Header + "1,1e999,red,1,1\n",
			[]string{"bad.csv:2", "column income"}},
		"unknown category": {nodetest.Header + "1,1,red,1,1\n1,1,violet,1,1\n",
			[]string{"bad.csv:3", "column colour", "not one of the column's 3 categories"}},
		"neither true nor false": {nodetest.Header + "1,1,red,maybe,1\n",
			[]string{"bad.csv:2", "column member", "not true or false"}},
		"label missing": {many + "1,1,red,1,\n",
			[]string{"bad.csv:3002", "column y", "missing"}},
		"required value missing": {nodetest.Header + "1,,red,1,1\n",
			[]string{"bad.csv:2", "column income", "missing"}},
		"too few fields": {nodetest.Header + "1,1,red\n",
			[]string{"bad.csv:2", "wrong number of fields"}},
		"an open quote": {nodetest.Header + "1,1,\"red,1,1\n", []string{"bad.csv:2"}},
		"a column missing": {"age,income,colour,member\n1,1,red,1\n",
			[]string{"bad.csv:1", `column "y"`, "missing"}},
		"a column too many": {"age,income,colour,member,y,shoe\n",
			[]string{"bad.csv:1", `column "shoe" is not in schema toy`}},
		"empty": {"", []string{"bad.csv:1", "the file is empty"}},
	} {
		t.Run(name, func(t *testing.T) {
			n, err := importAs(t, s, Train, c.csv, "bad.csv")
			nodetest.WantError(t, err, append(c.says, s.db().Path())...)
			if n != 0 {
				t.Errorf("%d rows are said to be there", n)
			}
			wantCount(t, s, Train, 4)
		})
	}
	importCSV(t, s, Train, nodetest.CSV(2)) // the failed imports left no gap
	wantCount(t, s, Train, 6)
}

func TestImportNeedsSchemaAndPart(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	_, err := importAs(t, s, Train, nodetest.CSV(1), "a.csv")
	nodetest.WantError(t, err, "a.csv", "no schema yet")
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	for _, part := range []Part{"", "test", "meta"} {
		if part != "" {
			_, err := importAs(t, s, part, nodetest.CSV(1), "a.csv")
			nodetest.WantError(t, err, "expected train, validation or held")
		}
		_, err = s.Rows(part)
		nodetest.WantError(t, err, "expected train, validation or held")
		_, err = s.Count(part)
		nodetest.WantError(t, err, "expected train, validation or held")
	}
}

// cancelAfter cancels a context after a number of bytes.
type cancelAfter struct {
	r      io.Reader
	n      int
	cancel func()
}

func (c *cancelAfter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	if c.n -= n; c.n <= 0 {
		c.cancel()
	}
	return n, err
}

func TestCancelledImportLeavesNothing(t *testing.T) {
	s := toyStore(t, t.TempDir(), 1)
	for name, csv := range map[string]string{"in the middle": nodetest.CSV(50_000),
		"of a few rows": nodetest.CSV(3), "of no row": nodetest.Header} {
		ctx, cancel := context.WithCancel(t.Context())
		r := strings.NewReader(csv)
		n, err := s.Import(ctx, &cancelAfter{r, len(csv) / 2, cancel},
			Source{Name: "big.csv", Part: Train})
		if r.Len() == 0 && len(csv) > 1<<20 {
			t.Errorf("%s: it read on to the end", name)
		}
		if !errors.Is(err, context.Canceled) || n.Added != 0 {
			t.Errorf("%s: %d rows, %v", name, n.Added, err)
		}
		wantCount(t, s, Train, 1)
	}
}

func TestReaderThatFailsLeavesNothing(t *testing.T) {
	s := toyStore(t, t.TempDir(), 1)
	broken := io.MultiReader(strings.NewReader(nodetest.CSV(100)), &failingReader{})
	_, err := s.Import(t.Context(), broken, Source{Name: "net.csv"})
	nodetest.WantError(t, err, "net.csv", "the cable is out")
	wantCount(t, s, Train, 1)
}

type failingReader struct{}

func (*failingReader) Read([]byte) (int, error) { return 0, errors.New("the cable is out") }

func TestStoreTakesOneSchema(t *testing.T) {
	dir := t.TempDir()
	s := toyStore(t, dir, 2)
	other := nodetest.Schema(t)
	other.Columns[0].Max = 99
	nodetest.WantError(t, s.SetSchema(other), s.db().Path(), "holds rows of schema toy", "differs")
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Errorf("the same schema again: %v", err)
	}
	broken := nodetest.Schema(t)
	broken.Columns[0].Min = math.NaN() // this schema cannot even be encoded
	nodetest.WantError(t, s.SetSchema(broken), "column age", "not finite")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, dir)
	nodetest.WantError(t, s.SetSchema(other), "differs")
}

// The store copies its schema, so the caller may change the original.
func TestSchemaOfStoreIsItsOwn(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	given := nodetest.Schema(t)
	if err := s.SetSchema(given); err != nil {
		t.Fatal(err)
	}
	given.Columns[0].Max = 5
	importCSV(t, s, Train, nodetest.Header+"77,1,red,1,1\n")
}

// If several goroutines set a schema, one of them wins, and the file stores that schema.
func TestSchemaIsSetByOne(t *testing.T) {
	dir := t.TempDir()
	s := openTestStore(t, dir)
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			schema := nodetest.Schema(t)
			schema.Columns[0].Max = float64(100 + i)
			if err := s.SetSchema(schema); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	won := s.Schema().Digest()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if openTestStore(t, dir).Schema().Digest() != won {
		t.Error("another schema is written than the store said")
	}
}

// The schema can change while there are no rows and no imports in progress.
func TestEmptyStoreTakesAnotherSchema(t *testing.T) {
	s := toyStore(t, t.TempDir(), 3)
	other := nodetest.Schema(t)
	other.Columns[0].Min, other.Columns[0].Max = -1, 90
	nodetest.WantError(t, s.SetSchema(other), "holds rows of schema toy",
		"column age ranges from -1 to 90, but the store expects 0 to 120", "delete all imports first")
	if _, err := s.Delete(s.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	during := &callWhenRead{strings.NewReader(nodetest.CSV(3)),
		func() { nodetest.WantError(t, s.SetSchema(other), "differs") }}
	if _, err := s.Import(t.Context(), during, Source{Name: "a.csv"}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Delete(s.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	if err := s.SetSchema(other); err != nil {
		t.Fatal(err)
	}
	importCSV(t, s, Train, nodetest.Header+"-1,1,red,1,1\n")
}

// callWhenRead calls a function before each read.
type callWhenRead struct {
	r    io.Reader
	call func()
}

func (c *callWhenRead) Read(b []byte) (int, error) {
	c.call()
	return c.r.Read(b)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// raw modifies the bbolt file of a closed store directly.
func raw(t *testing.T, dir string, f func(btx *bbolt.Tx) error) {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(dir, "store.db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Update(f), db.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestStoreFilesAreTheOwners(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node")
	s := toyStore(t, dir, 1)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		want := fs.FileMode(0o600)
		if d.IsDir() {
			want = 0o700
		}
		if err == nil && info.Mode().Perm() != want {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	wrapped, err := os.ReadFile(filepath.Join(dir, "keys", "data.key"))
	if err != nil || !bytes.HasPrefix(wrapped, []byte("age-encryption.org/v1\n-> X25519 ")) {
		t.Errorf("the data key is not wrapped by age: %.40q, %v", wrapped, err)
	}
}

func TestStoreNeedsItsKeys(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	for _, d := range []string{dir, other} {
		if err := toyStore(t, d, 1).Close(); err != nil {
			t.Fatal(err)
		}
	}
	keys := filepath.Join(dir, "keys")
	foreign, err := os.ReadFile(filepath.Join(other, "keys", "unseal.key"))
	if err != nil {
		t.Fatal(err)
	}
	own, err := os.ReadFile(filepath.Join(keys, "unseal.key"))
	if err != nil {
		t.Fatal(err)
	}
	nodetest.WriteFile(t, filepath.Join(keys, "unseal.key"), foreign)
	_, err = openIn(dir)
	nodetest.WantError(t, err, "data.key", "unseal.key does not decrypt the key",
		"restore the matching pair")
	nodetest.WriteFile(t, filepath.Join(keys, "unseal.key"), own)
	if err := os.Rename(keys, keys+".away"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(other, "keys"), keys); err != nil {
		t.Fatal(err)
	}
	_, err = openIn(dir)
	nodetest.WantError(t, err, "store.keys", "keys other than")
	if err := errors.Join(os.RemoveAll(keys), os.Rename(keys+".away", keys)); err != nil {
		t.Fatal(err)
	}
	wantCount(t, openTestStore(t, dir), Train, 1) // nothing was lost
}

func TestStoreWhereNothingCanBeWritten(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	nodetest.WriteFile(t, file, nil)
	_, err := openIn(filepath.Join(file, "node"))
	nodetest.WantError(t, err, file, "not a directory")
	if err := os.MkdirAll(filepath.Join(dir, "node", "store.db"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := seal.OpenKeys(filepath.Join(dir, "node", "keys"), rand.Reader); err != nil {
		t.Fatal(err)
	}
	_, err = openIn(filepath.Join(dir, "node"))
	nodetest.WantError(t, err, "store.db", "not a regular file")
}

// If any bits flip, the store either returns an error, or returns the right rows and accepts new
// ones. It never crashes, hangs or returns wrong rows. A flip in a meta page undoes the last
// import, as after an incomplete write.
func TestFlippedBitsNeverPassSilently(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	s := toyStore(t, dir, 2500)
	importCSV(t, s, Train, nodetest.CSV(40))
	importCSV(t, s, Validation, nodetest.CSV(5))
	want, err := s.Rows(Train)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "store.db")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	const seed = 7
	rng := randv2.New(randv2.NewPCG(seed, 0))
	refused := 0
	try := func(at int, bit byte) {
		b := bytes.Clone(whole)
		b[at] ^= bit
		nodetest.WriteFile(t, path, b)
		if err := survives(path, box, want); err != nil {
			if errors.Is(err, errWrongRows) {
				t.Errorf("seed %d, byte %d of page %d, bit %x: %v", seed, at%4096, at/4096, bit,
					err)
			}
			refused++
		}
	}
	for page := 0; page < len(whole); page += 4096 {
		for at := range 96 { // covers page headers, meta pages, first elements and the freelist
			if rng.IntN(24) == 0 || at < 16 && rng.IntN(4) == 0 {
				try(page+at, 1<<rng.IntN(8))
			}
		}
		try(page+rng.IntN(4096), 1<<rng.IntN(8))
	}
	if refused < 30 {
		t.Errorf("only %d flips were found out", refused)
	}
}

var errWrongRows = errors.New("other rows than were imported")

// survives opens a store, reads it and imports into it. It returns the first error.
func survives(path string, box *seal.Box, want []schemas.Row) error {
	s, err := Open(filepath.Dir(path), box)
	if err != nil {
		return err
	}
	defer s.Close()
	rows, err := s.Rows(Train)
	if err != nil {
		return err
	}
	for i, r := range rows {
		if len(rows) > len(want) || fmt.Sprint(r) != fmt.Sprint(want[i]) {
			return fmt.Errorf("%w: row %d is %v", errWrongRows, i+1, r)
		}
	}
	if len(rows) != len(want) && len(rows) != 2500 {
		return fmt.Errorf("%w: %d", errWrongRows, len(rows))
	}
	if _, err := s.Import(context.Background(), strings.NewReader(nodetest.CSV(60)),
		Source{Name: "more.csv", Part: Train}); err != nil {
		return err
	}
	again, err := s.Rows(Train)
	if err != nil || len(again) != len(rows)+60 ||
		fmt.Sprint(again[:len(rows)]) != fmt.Sprint(rows) {
		return fmt.Errorf("%w after an import: %d, %v", errWrongRows, len(again), err)
	}
	return nil
}

// If the disk fails under an open store, all calls return errors. None crashes or hangs.
func TestStoreWhoseFileShrinks(t *testing.T) {
	dir := t.TempDir()
	s := toyStore(t, dir, 2000)
	if err := os.Truncate(filepath.Join(dir, "store.db"), 4096); err != nil {
		t.Fatal(err)
	}
	_, err := s.Rows(Train)
	nodetest.WantError(t, err, "train rows of", "the file is damaged")
	_, err = importAs(t, s, Train, nodetest.CSV(1), "a.csv")
	nodetest.WantError(t, err, "the file is damaged")
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// A second process in the same directory gets an error immediately.
func TestSecondProcessIsTurnedAway(t *testing.T) {
	tier.Long.Require(t)
	dir := os.Getenv("CHOIR_TEST_STORE")
	if dir != "" { // this is the second process
		_, err := openIn(dir)
		fmt.Printf("error: %v\n", err)
		return
	}
	dir = t.TempDir()
	s := toyStore(t, dir, 1)
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run", "^TestSecondProcessIsTurnedAway$")
	cmd.Env = append(os.Environ(), "CHOIR_TEST_STORE="+dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	nodetest.WantError(t, errors.New(string(out)), "store.db: another process is using this directory")
	wantCount(t, s, Train, 1)
}

// BenchmarkImport imports 100,000 rows of web-shop sessions.
func BenchmarkImport(b *testing.B) {
	const rows = 100_000
	schema, csv := sessions(b, rows)
	for b.Loop() {
		s := openTestStore(b, b.TempDir())
		if err := s.SetSchema(schema); err != nil {
			b.Fatal(err)
		}
		done, err := s.Import(b.Context(), bytes.NewReader(csv), Source{Name: "sessions.csv"})
		if done.Added != rows || err != nil {
			b.Fatal(done, err)
		}
	}
	b.ReportMetric(rows*float64(b.N)/b.Elapsed().Seconds(), "rows/s")
}

// sessions returns the built-in data repeated to n rows.
func sessions(t testing.TB, n int) (*schemas.Schema, []byte) {
	t.Helper()
	schema, err := samples.ShoppersSchema()
	if err != nil {
		t.Fatal(err)
	}
	csv, err := samples.ShoppersCSV()
	if err != nil {
		t.Fatal(err)
	}
	header, body, _ := bytes.Cut(csv, []byte("\n"))
	lines := bytes.Split(bytes.TrimSpace(body), []byte("\n"))
	out := append(bytes.Clone(header), '\n')
	for i := range n {
		out = append(append(out, lines[i%len(lines)]...), '\n')
	}
	return schema, out
}

func TestLargeImportIsQuick(t *testing.T) {
	tier.Limits.Require(t)
	const rows = 100_000
	schema, csv := sessions(t, rows)
	s := openTestStore(t, t.TempDir())
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	done, err := s.Import(t.Context(), bytes.NewReader(csv), Source{Name: "sessions.csv"})
	if done.Added != rows || err != nil {
		t.Fatal(done, err)
	}
	took := time.Since(start)
	t.Logf("%d rows of %d columns in %v", rows, len(schema.Columns), took)
	tier.Limits.Within(t, "the import", took, 10*time.Second)
}
