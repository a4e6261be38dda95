package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/bbolt"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/model/data"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

func countKeys(t *testing.T, db *DB, bucket []byte) (n int) {
	t.Helper()
	must(t, db.view(func(btx *bbolt.Tx) error {
		return btx.Bucket(bucket).ForEach(func(_, _ []byte) error { n++; return nil })
	}))
	return n
}

// dataKey returns the data key in a directory, creating the key if it does not exist.
func dataKey(t testing.TB, dir string) *seal.Box {
	t.Helper()
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	return key
}

func openFaulty(dir string, key *seal.Box, beforeWrite func() error) (*DB, error) {
	return Open(dir, Config{Key: key.Sub("store"), BeforeWrite: beforeWrite})
}

// openIn opens the table in a directory, using that directory's data key.
func openIn(dir string) (*DB, error) {
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		return nil, err
	}
	return openFaulty(dir, key, nil)
}

func openTestDB(t testing.TB, dir string) *DB {
	t.Helper()
	db, err := openIn(dir)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func reopen(t *testing.T, db *DB) *DB {
	t.Helper()
	must(t, db.Close())
	return openTestDB(t, filepath.Dir(db.path))
}

// killed opens a copy of the files as they would be if the process were killed now.
func killed(t *testing.T, db *DB) *DB {
	t.Helper()
	after, err := Open(copyFiles(t, filepath.Dir(db.path)), Config{Key: db.box})
	must(t, err)
	t.Cleanup(func() { _ = after.Close() })
	return after
}

func setSchema(t testing.TB, db *DB, schema *schemas.Schema) {
	t.Helper()
	must(t, commitEdit(t, db, func(tx *Tx) error { tx.SetSchema(schema); return nil }))
}

// toyDB returns a table with the toy schema and n training rows.
func toyDB(t testing.TB, dir string, n int) *DB {
	t.Helper()
	db := openTestDB(t, dir)
	setSchema(t, db, nodetest.Schema(t))
	if n > 0 {
		importCSV(t, db, Train, nodetest.CSV(n))
	}
	return db
}

// bulkyDB returns a table with n rows of bulkySchema.
func bulkyDB(t *testing.T, dir string, n int) *DB {
	db := openTestDB(t, dir)
	setSchema(t, db, bulkySchema(t))
	importCSV(t, db, Train, bulkyCSV(n))
	return db
}

// addCSV adds the rows of a file to an import.
func addCSV(to *Appender, part Part, csv string) error {
	_, err := data.FormatCSV.Read(strings.NewReader(csv), to.Import.File, to.tx.schema,
		readers.CSV{}, func(_ int, row schemas.Row) error {
			_, err := to.Add(row, Meta{Part: part})
			return err
		})
	return err
}

// importAs stages a file as a new import, and commits it.
func importAs(db *DB, part Part, csv, name string) error {
	tx := db.Begin()
	defer tx.Abort()
	if err := addCSV(tx.NewImport(name, DefaultShares()), part, csv); err != nil {
		return err
	}
	return tx.Commit()
}

func importCSV(t testing.TB, db *DB, part Part, csv string) {
	t.Helper()
	must(t, importAs(db, part, csv, "good.csv"))
}

// appendSmall adds training rows in a transaction that may go to the journal.
func appendSmall(t testing.TB, db *DB, csv string) {
	t.Helper()
	must(t, commitEdit(t, db, func(tx *Tx) error {
		tx.AllowJournal(strings.Count(csv, "\n") - 1)
		to, err := tx.OpenImport("rows", DefaultShares())
		must(t, err)
		return addCSV(to, Train, csv)
	}))
}

// addFeedback stores a row for each prediction that has none yet, and returns the number of rows
// added.
func addFeedback(
	t testing.TB, db *DB, row schemas.Row, at int64, ids ...string,
) (added int, _ error) {
	err := commitEdit(t, db, func(tx *Tx) error {
		must(t, tx.RepairFeedbackIndex())
		var to *Appender
		if r := tx.Base().Feedback(); r != nil {
			to = tx.AppendTo(r.ID)
		} else {
			to = tx.NewImport(FeedbackID, Shares{})
			to.Import.Feedback = true
		}
		var rows Rows
		for _, id := range ids {
			i, err := tx.FindFeedback(FeedbackKeyOf(id), &rows)
			if err == nil && i < 0 {
				added++
				_, err = to.AddFeedback(row, Meta{Part: Train, Arrived: at}, FeedbackKeyOf(id))
			}
			must(t, err)
		}
		return nil
	})
	return added, err
}

// destroyImport removes an import and the key that could decrypt its rows.
func destroyImport(db *DB, id string) error {
	tx, err := db.Edit(context.Background())
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.Destroy()
	tx.DropImport(id)
	return tx.Commit()
}

// countRows reads all rows of a snapshot and counts them by split.
func countRows(sn *Snapshot) (map[Part]int, error) {
	counts := map[Part]int{}
	return counts, sn.Scan(func(_ schemas.Row, m *Meta) error { counts[m.Part]++; return nil })
}

func readAll(db *DB) (map[Part]int, error) {
	sn := db.Pin()
	defer sn.Close()
	return countRows(sn)
}

func wantCount(t testing.TB, db *DB, part Part, want int) {
	t.Helper()
	read, err := readAll(db)
	if n := db.State().Count(part); err != nil || n != want || read[part] != want {
		t.Errorf("%s: count %d, %d rows (%v), want %d", part, n, read[part], err, want)
	}
}

// wantNothing checks that a table has the given number of imports, and has leaked no blob, key or
// snapshot.
func wantNothing(t *testing.T, db *DB, imports int) {
	t.Helper()
	if err, n := db.TestHooks().CheckLeaks(), len(db.State().Imports); err != nil || n != imports {
		t.Errorf("%d imports, want %d; leaks: %v", n, imports, err)
	}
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

func empty(btx *bbolt.Tx, name []byte) error {
	if err := btx.DeleteBucket(name); err != nil {
		return err
	}
	_, err := btx.CreateBucket(name)
	return err
}

func overwrite(t testing.TB, path string, at int, b []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(b, int64(at))
	must(t, errors.Join(err, f.Close()))
}

// copyFiles copies the files of a store, as a crash would leave them, to a new directory.
func copyFiles(t *testing.T, from string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	files, err := filepath.Glob(filepath.Join(from, "store.*"))
	must(t, err)
	for _, file := range files {
		body, err := os.ReadFile(file)
		must(t, err)
		nodetest.WriteFile(t, filepath.Join(dir, filepath.Base(file)), body)
	}
	return dir
}

// atEachWrite injects a fault at each durable write of work, using copies of a store's files. The
// first run counts the writes and saves the files that a crash before each write would leave. In
// each further run, the disk is full from one of the writes onwards. Every resulting store is
// reopened and passed to check, along with whether work succeeded.
func atEachWrite(
	t *testing.T, from string, work func(*DB) error, check func(db *DB, done bool),
) (writes int) {
	t.Helper()
	key := dataKey(t, from)
	run := func(fault func(dir string) error) (dir string, err error) {
		dir = copyFiles(t, from)
		db, err := openFaulty(dir, key, func() error { return fault(dir) })
		if err == nil {
			err = errors.Join(work(db), db.Close())
		}
		return dir, err
	}
	again := func(dir string, done bool) {
		db, err := openFaulty(dir, key, nil)
		must(t, err)
		check(db, done)
		if files, _ := filepath.Glob(filepath.Join(dir, "*")); len(files) != 2 {
			t.Errorf("the directory has %q", files)
		}
		must(t, errors.Join(db.Close(), os.RemoveAll(dir)))
	}
	dir, err := run(func(dir string) error {
		writes++
		again(copyFiles(t, dir), false)
		return nil
	})
	must(t, err)
	again(dir, true)
	for works := range writes {
		dir, err := run(func(string) error {
			works--
			return onlyIf(works < 0, syscall.ENOSPC)
		})
		if err != nil && !errors.Is(err, ErrDiskFull) {
			t.Errorf("on a full disk: %v", err)
		}
		again(dir, err == nil)
	}
	return writes
}

// bulkySchema returns a schema whose rows take 1 kB each in a block.
func bulkySchema(t testing.TB) *schemas.Schema {
	columns := ""
	for i := range 128 {
		columns += fmt.Sprintf(`{"name":"x%d","kind":"numeric","max":1},`, i)
	}
	return nodetest.ParseSchema(t, `{"name":"bulky","unit":"row","label":"y","columns":[`+columns+
		`{"name":"y","kind":"boolean"}]}`)
}

// bulkyCSV returns a file with n rows of bulkySchema.
func bulkyCSV(n int) string {
	header := ""
	for i := range 128 {
		header += fmt.Sprintf("x%d,", i)
	}
	two := strings.Repeat(".1,", 128) + "0\n" + strings.Repeat(".3,", 128) + "1\n"
	return header + "y\n" + strings.Repeat(two, n)[:n*len(two)/2]
}

// commitEdit runs f in a transaction and commits it.
func commitEdit(t testing.TB, db *DB, f func(tx *Tx) error) error {
	t.Helper()
	tx, err := db.Edit(t.Context())
	must(t, err)
	defer tx.Abort()
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// editBlocks reads each block, and passes its rows to edit and then to store.
func editBlocks(tx *Tx, edit func(*Rows), store func(*Rows) error) error {
	var rows Rows
	for _, b := range tx.Blocks() {
		if err := tx.Read(b.Place, &rows); err != nil {
			return err
		}
		edit(&rows)
		if err := store(&rows); err != nil {
			return err
		}
	}
	return nil
}

// dropRows drops the rows that match.
func dropRows(tx *Tx, match func(schemas.Row, *Meta) bool) error {
	return editBlocks(tx, func(b *Rows) {
		b.DeleteFunc(func(i int) bool { return match(b.Row(i), &b.Meta[i]) })
	}, tx.Rewrite)
}

// appendRows adds n rows of the toy schema to an open import. Their incomes count up from first.
func appendRows(tx *Tx, name string, first, n int) error {
	to, err := tx.OpenImport(name, DefaultShares())
	for i := first; i < first+n && err == nil; i++ {
		_, err = to.Add(schemas.Row{1, float64(i), 0, 1, 1},
			Meta{Part: Parts()[i%3], Arrived: int64(i) + 1})
	}
	return err
}
