package store_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// shop is a directory with tables of the toy schema.
type shop struct {
	*store.Tables
	t   *testing.T
	dir string
}

// newShop creates a table for each name, each with one more row than the previous table.
func newShop(t *testing.T, names ...string) *shop {
	s := &shop{t: t, dir: t.TempDir()}
	s.Tables = storetest.Tables(t, s.dir)
	for i, name := range names {
		s.add(name, i+1)
	}
	return s
}

func (s *shop) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) add(name string, rows int) {
	s.t.Helper()
	table, err := s.SetSchema(name, nodetest.Schema(s.t))
	s.ok(err)
	if rows > 0 {
		storetest.Import(s.t, table, store.Train, nodetest.CSV(rows))
	}
}

// restart closes the tables, lets a test change their files, and opens them again.
func (s *shop) restart(meanwhile func()) {
	s.t.Helper()
	s.ok(s.Close())
	if meanwhile != nil {
		meanwhile()
	}
	s.Tables = storetest.Tables(s.t, s.dir)
}

// want checks the tables against a summary such as "a 1, b damaged".
func (s *shop) want(want string) {
	s.t.Helper()
	var got []string
	for _, table := range s.List() {
		if table.Damaged != "" {
			got = append(got, table.Name+" damaged")
			continue
		}
		found, err := s.Find(table.Name)
		s.ok(err)
		rows, err := found.Rows(store.Train)
		s.ok(err)
		if len(rows) != table.Rows[store.Train] {
			s.t.Errorf("%s lists %v, and has %d rows", table.Name, table.Rows, len(rows))
		}
		got = append(got, fmt.Sprint(table.Name, " ", len(rows)))
	}
	if strings.Join(got, ", ") != want {
		s.t.Errorf("the tables are %q, want %q", got, want)
	}
}

// dirs returns the subdirectories of the tables directory that match a pattern.
func (s *shop) dirs(pattern string) []string {
	found, err := filepath.Glob(filepath.Join(s.dir, store.TablesDir, pattern+".????????"))
	s.ok(err)
	return found
}

func named(t *testing.T, name string) *schemas.Schema {
	schema := nodetest.Schema(t)
	schema.Name = name
	return schema
}

func wantIs(t *testing.T, err, kind error, texts ...string) {
	t.Helper()
	nodetest.WantError(t, err, texts...)
	if !errors.Is(err, kind) {
		t.Errorf("%v, want %v", err, kind)
	}
}

func TestTablesAreFoundByName(t *testing.T) {
	s := newShop(t)
	_, err := s.Find("")
	wantIs(t, err, store.ErrNoSchema)
	s.add("visits", 1)
	if only, err := s.Find(""); err != nil || only != s.Main() {
		t.Errorf("the only table: %v", err)
	}
	s.add("loans", 2)
	s.restart(nil)
	s.want("loans 2, visits 1")
	_, err = s.Find("")
	wantIs(t, err, store.ErrWhichTable, "loans, visits")
	_, err = s.For(named(t, "trips"))
	wantIs(t, err, store.ErrNoTable, `"trips"`, "loans, visits")
}

// A schema drafted from the next day's file is named after that file, and may ignore different
// columns.
func TestADraftStartsNoSecondTable(t *testing.T) {
	s := newShop(t, "monday")
	draft := named(t, "tuesday")
	draft.Columns, draft.Ignore = draft.Columns[1:], []string{"Age", "note"}
	_, err := s.SetSchema("", draft)
	wantIs(t, err, store.ErrWhichTable,
		"tuesday would create a new table with the same columns as table monday")
	_, err = s.SetSchema("monday", named(t, "tuesday"))
	s.ok(err)
	s.want("monday 1")
	_, err = s.SetSchema("tuesday", draft)
	s.ok(err)
	draft.Name, draft.Ignore = "other", nil
	_, err = s.SetSchema("", draft)
	s.ok(err)
	s.want("monday 1, other 0, tuesday 0")
}

// Scripts written for a single-table store delete all imports and set a new schema without naming a
// table.
func TestALaterSchemaFollowsEmptyOnes(t *testing.T) {
	s := newShop(t)
	for _, name := range []string{"a", "c", "b"} {
		_, err := s.SetSchema("", named(t, name))
		s.ok(err)
	}
	storetest.Import(t, s.Main(), store.Train, nodetest.CSV(2))
	s.restart(nil)
	storetest.Import(t, s.Main(), store.Train, nodetest.CSV(3))
	s.want("a 0, b 5, c 0")
	s.add("c", 1)
	_, err := s.Find("")
	wantIs(t, err, store.ErrWhichTable)
}

func TestAnyNameIsSafeAsAPath(t *testing.T) {
	names := []string{"first", "../../up", "a/b", "a_b", ".", "Shop", "shop", "订单", "a\x00b",
		strings.Repeat("x", 300), strings.Repeat("x", 301)}
	s := newShop(t, names...)
	s.restart(nil)
	for i, name := range names {
		table, err := s.For(named(t, name))
		s.ok(err)
		storetest.WantCount(t, table, store.Train, i+1)
	}
	if dirs := s.dirs("*"); len(dirs) != len(names)-1 {
		t.Errorf("directories: %q", dirs)
	}
}

func TestDropDestroysOneTable(t *testing.T) {
	s := newShop(t, "a", "b", "c")
	for name, dir := range map[string]string{"a": s.dir, "b": s.dirs("b")[0]} {
		keys := filepath.Join(t.TempDir(), "link")
		s.ok(os.Link(filepath.Join(dir, store.KeysFileName), keys))
		table, err := s.Find(name)
		s.ok(err)
		gone, err := s.Drop(name)
		s.ok(err)
		if gone.Name != name || gone.Rows[store.Train] == 0 {
			t.Errorf("dropped %+v", gone)
		}
		if b, err := os.ReadFile(keys); err != nil || strings.Trim(string(b), "\x00") != "" {
			t.Errorf("the keys of %s are not overwritten: %v", name, err)
		}
		s.add(name, 7)
		if _, err := table.Import(t.Context(), strings.NewReader(nodetest.CSV(9)),
			store.Source{Name: "late.csv"}); err == nil {
			t.Errorf("the dropped table %s takes rows", name)
		}
	}
	s.restart(nil)
	s.want("a 7, b 7, c 3")
	_, err := s.Drop("")
	wantIs(t, err, store.ErrWhichTable)
	_, err = s.DropEmpty(t.Context(), "c")
	wantIs(t, err, store.ErrHoldsRows)
}

// The process may die after any step of creating or dropping a table.
func TestInterruptedWorkOnTables(t *testing.T) {
	s := newShop(t, "a", "b", "c", "d", "e")
	s.restart(func() {
		for _, dir := range []string{s.dir, s.dirs("b")[0], s.dirs("c")[0]} {
			db := filepath.Join(dir, store.FileName)
			s.ok(os.Rename(db, db+".dropped"))
		}
		s.ok(os.Remove(filepath.Join(s.dirs("c")[0], store.KeysFileName)))
		for _, file := range []string{store.FileName, store.KeysFileName} {
			s.ok(os.Remove(filepath.Join(s.dirs("d")[0], file)))
		}
	})
	s.want("e 5")
	if dirs := s.dirs("*"); len(dirs) != 1 {
		t.Errorf("directories: %q", dirs)
	}
	s.add("a", 1)
	s.restart(nil)
	s.want("a 1, e 5")
}

func TestADamagedTableLeavesTheOthers(t *testing.T) {
	s := newShop(t, "a", "b/1", "c")
	spoil := func(dir string) func() {
		return func() { nodetest.WriteFile(t, filepath.Join(dir, store.FileName), []byte("junk")) }
	}
	s.restart(spoil(s.dirs("b_1-*")[0]))
	if open, err := s.All(); len(open) != 2 || err == nil || s.Ready() != nil {
		t.Errorf("%d tables are open, %v; ready: %v", len(open), err, s.Ready())
	}
	_, err := s.SetSchema("", named(t, "b/1"))
	nodetest.WantError(t, err, "damaged")
	db, away := filepath.Join(s.dirs("c")[0], store.FileName), filepath.Join(t.TempDir(), "db")
	s.restart(func() { s.ok(os.Rename(db, away)) })
	_, err = s.Find("c")
	nodetest.WantError(t, err, "put it back")
	s.restart(func() { s.ok(os.Rename(away, db)) })
	_, err = s.Drop("b/1")
	s.ok(err)

	s.restart(spoil(s.dir))
	s.want("c 3, store.db damaged")
	if _, err := s.For(named(t, "a")); err == nil || errors.Is(err, store.ErrNoTable) {
		t.Errorf("a table that may be the damaged one: %v", err)
	}
	_, err = s.SetSchema("a", named(t, "a"))
	nodetest.WantError(t, err, "store.db may have the same name")
	_, err = s.Drop(store.FileName)
	s.ok(err)
	s.add("a", 1)
	s.restart(nil)
	s.want("a 1, c 3")
}

func TestOneProcessHasTheTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, "a")
		_, err := s.Drop("a") // no store is open now
		s.ok(err)
		box, err := seal.OpenKeys(filepath.Join(s.dir, "keys"), rand.Reader)
		s.ok(err)
		_, err = store.OpenTables(s.dir, box)
		nodetest.WantError(t, err, "another process is using this directory")
	})
}
