package store

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/retention"
	"choir.example/privacy/seal"
)

const oneDay = 24 * time.Hour

// Owner columns for forgetful.table.
const (
	hashedOwner   = `"hashed":true,"owner":true,"min":1,"max":1e15`
	numberedOwner = `"owner":true,"min":1,"max":1000`
	listedOwner   = `"owner":true,"min":1,"max":3,"categories":["5","77","u9"]`
	noOwner       = `"min":1,"max":1000`
)

// forgetful holds the tables of a node, with clocks that the test controls.
type forgetful struct {
	*Tables
	t          testing.TB
	dir        string
	start, now time.Time
	ahead      time.Duration // how far the node's time is ahead of the system clock
	keep       Keep
	sealing    func()    // called before anything is sealed; may be nil
	chance     io.Reader // source of randomness; nil means the system's
}

func newForgetful(t testing.TB) *forgetful { return newForgetfulBy(t, nil) }

func newForgetfulBy(t testing.TB, chance io.Reader) *forgetful {
	start := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	f := &forgetful{t: t, dir: t.TempDir(), start: start, now: start, chance: chance}
	f.restart()
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// Read lets f serve as the source of randomness.
func (f *forgetful) Read(b []byte) (int, error) {
	if f.sealing != nil {
		f.sealing()
	}
	return cmp.Or(f.chance, rand.Reader).Read(b)
}

func (f *forgetful) ok(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *forgetful) restart() {
	f.t.Helper()
	if f.Tables != nil {
		f.ok(f.Close())
	}
	box, err := seal.OpenKeys(filepath.Join(f.dir, "keys"), f)
	f.ok(err)
	f.Tables, err = OpenTables(f.dir, box)
	f.ok(err)
	f.keep.Now = func() time.Time { return f.now.Add(f.ahead) }
	f.keep.Machine = func() time.Time { return f.now }
	f.ok(f.SetKeep(f.keep))
}

// table creates a table with the columns who, at, n and y.
func (f *forgetful) table(name, who string) *Store {
	f.t.Helper()
	s, err := f.SetSchema(name, f.schema(who))
	f.ok(err)
	return s
}

func (f *forgetful) schema(who string) *schemas.Schema {
	return nodetest.ParseSchema(f.t, `{"name":"t","unit":"row","label":"y",
		"columns":[{"name":"who","kind":"id",`+who+`},{"name":"at","kind":"time"},
		{"name":"n","kind":"numeric","max":1e7},{"name":"y","kind":"boolean"}]}`)
}

func (f *forgetful) named(name string) *Store {
	f.t.Helper()
	s, err := f.Find(name)
	f.ok(err)
	return s
}

// csv returns a file for rows such as "77@-3=1", which means customer 77, three days before the
// start, and n = 1. The row "77@=1" has no time.
func (f *forgetful) csv(rows string) string {
	text := "who,at,n,y\n"
	for _, row := range strings.Fields(rows) {
		who, rest, _ := strings.Cut(row, "@")
		at, n, _ := strings.Cut(rest, "=")
		if days, err := time.ParseDuration(at + "h"); err == nil {
			at = f.start.Add(24 * days).Format(time.RFC3339)
		}
		text += fmt.Sprintf("%s,%s,%s,1\n", who, at, n)
	}
	return text
}

func (f *forgetful) add(table, rows string) Imported {
	f.t.Helper()
	src := Source{Name: "rows.csv", Part: Train, Exports: ExportsOrders}
	src.CSV.AsIs = strings.Contains(rows, "77.0@") // erasure must find both spellings of an id
	got, err := f.named(table).Import(f.t.Context(), strings.NewReader(f.csv(rows)), src)
	f.ok(err)
	return got
}

// has returns the values of the column n in a table's visible rows.
func (f *forgetful) has(table string) string {
	f.t.Helper()
	rows, err := f.named(table).Rows(Train)
	f.ok(err)
	var all []string
	for _, row := range rows {
		all = append(all, fmt.Sprint(row[2]))
	}
	return strings.Join(all, " ")
}

func (f *forgetful) want(table, numbers string) {
	f.t.Helper()
	if got := f.has(table); got != numbers {
		f.t.Errorf("table %s has the rows %q, want %q", table, got, numbers)
	}
}

func (f *forgetful) owner(id string) *Owned {
	f.t.Helper()
	o, err := f.FindOwner(f.t.Context(), id, true)
	f.ok(err)
	return o
}

func (f *forgetful) erase(id string) *Owned {
	f.t.Helper()
	o := f.owner(id)
	f.ok(f.Erase(f.t.Context(), o))
	return o
}

// threeTables returns tables with each kind of owner column, all with rows of customer 77.
func threeTables(t *testing.T) *forgetful {
	f := newForgetful(t)
	for name, who := range map[string]string{"a": hashedOwner, "b": numberedOwner,
		"c": listedOwner} {
		f.table(name, who)
		f.add(name, "77@-3=1 5@-2=2 77.0@=3 @-1=4")
	}
	return f
}

func TestErasureCoversAllTables(t *testing.T) {
	f := threeTables(t)
	f.table("d", noOwner)
	f.add("d", "77@-3=1")
	f.add("a", "77@-9=5")
	f.ok(f.named("b").AddExample("p1", schemas.Row{77, 0, 6, 1}, f.now))
	f.ok(f.named("b").AddExample("p2", schemas.Row{78, 0, 7, 1}, f.now))
	o := f.erase("77")
	shown, _ := json.Marshal(o.Tables[2])
	if want := `"hashed":[],"count":2,"since":"2026-03-04T12:00:00Z","ownerless":0,` +
		`"rows":[{"from":"rows.csv","part":"train",` +
		`"arrived":"2026-03-04T12:00:00Z","values":{"at":"2026-03-01T12:00:00Z","n":1,"who":"77",` +
		`"y":true}},`; !strings.Contains(string(shown), want) {
		t.Errorf("table c is shown as %s, want %s", shown, want)
	}
	if got := fmt.Sprint(o.Count(), o.Unowned, o.Tables[0].Hashed); got != "8 [d] [who]" {
		t.Errorf("rows, tables without an owner, and hashed columns: %s", got)
	}
	for range 2 {
		f.want("a", "2 4")
		f.want("b", "2 4 7")
		f.want("c", "2 4")
		f.want("d", "1")
		if left := f.owner("77"); left.Count() > 0 || left.Tombstone.Unfinished {
			t.Errorf("afterwards: %+v", left)
		}
		f.restart()
	}
	if list := f.named("a").List(); len(list) != 1 || list[0].Rows != 2 {
		t.Errorf("imports: %+v, want one with two rows", list)
	}
	err := f.named("b").AddExample("p2", schemas.Row{78, 0, 7, 1}, f.now)
	if !errors.Is(err, ErrAnswered) {
		t.Errorf("another customer's feedback counts twice: %v", err)
	}
}

func TestOldFileGivesNothingWithTheKeysAfterAnErasure(t *testing.T) {
	for _, erase := range []bool{false, true} {
		f := newForgetful(t)
		f.table("a", hashedOwner)
		f.add("a", "77@-3=1 5@-2=2")
		old, err := os.ReadFile(filepath.Join(f.dir, FileName))
		f.ok(err)
		f.add("a", "6@-1=3")
		if erase {
			f.erase("77")
		}
		f.ok(f.Close())
		nodetest.WriteFile(t, filepath.Join(f.dir, FileName), old)
		s, err := Open(f.dir, f.key)
		if err == nil {
			f.ok(s.Close())
		}
		if erase != (err != nil) {
			t.Errorf("erased: %v; opening the old file: %v", erase, err)
		}
	}
}

// crashesIn returns directories with the files that a process would leave if it were killed during
// a change. Data is sealed before every write, so it copies the files at each of those points.
func (f *forgetful) crashesIn(t *testing.T, change func()) (crashes []string) {
	var last map[string][]byte
	f.sealing = func() {
		if now := filesBelow(t, f.dir); !maps.EqualFunc(now, last, bytes.Equal) {
			last = now
			crashes = append(crashes, t.TempDir())
			for path, body := range now {
				path = filepath.Join(crashes[len(crashes)-1], path)
				f.ok(os.MkdirAll(filepath.Dir(path), 0o700))
				nodetest.WriteFile(t, path, body)
			}
		}
	}
	change()
	f.sealing = nil
	return crashes
}

func TestErasureSurvivesAKillAtAnyPoint(t *testing.T) {
	tier.Long.Require(t)
	f := threeTables(t)
	crashes := f.crashesIn(t, func() { f.erase("77") })
	if len(crashes) < 8 {
		t.Errorf("only %d states, want one for each step in each table", len(crashes))
	}
	for i, dir := range crashes {
		f.dir = dir
		f.restart()
		want, left := "2 4", f.owner("77")
		if i == 0 {
			want = "1 2 3 4" // the state before the erasure order
		} else if left.Count() > 0 || f.Erasing() {
			t.Errorf("state %d: %d hidden rows are left; unfinished: %v", i, left.Count(),
				f.Erasing())
		}
		for _, table := range []string{"a", "b", "c"} {
			f.want(table, want)
		}
	}
}

func filesBelow(t *testing.T, dir string) map[string][]byte {
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[strings.TrimPrefix(path, dir)], err = os.ReadFile(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestErasureGoesOnBesideAFailure(t *testing.T) {
	f := threeTables(t)
	f.add("b", "77@-5=5")
	flipBlock(t, f.named("b"), 1)
	writes := 0
	f.named("a").db().SetBeforeWrite(func() error { // the disk fills up after the rows are hidden
		writes++
		return onlyIf(writes > 1, syscall.ENOSPC)
	})
	o := f.owner("77")
	nodetest.WantError(t, o.Err(), "table b")
	nodetest.WantError(t, f.Erase(t.Context(), o), "recorded but not finished", "table a", "table b")
	f.want("a", "2 4")
	left := f.owner("77")
	if a := left.Tables[0]; left.Count() != 2 || a.Count != 2 || !a.Rows[0].Hidden {
		t.Errorf("left: %+v, want two hidden rows in table a", left.Tables)
	}
	if _, err := f.Lift("77", true); err == nil || f.add("c", "77@0.5=6").Blocked != 1 {
		t.Error("an unfinished erasure lets rows in")
	}
	_, err := f.named("b").Delete(f.named("b").List()[1].ID)
	f.ok(err)
	f.restart()
	if f.Erasing() || f.owner("77").Count() > 0 {
		t.Error("the next start has not finished the erasure")
	}
}

func TestRowsFromBeforeTheOwnerColumnAreCounted(t *testing.T) {
	f := newForgetful(t)
	s, err := f.SetSchema("", nodetest.Schema(t))
	f.ok(err)
	_, err = s.Import(t.Context(), strings.NewReader(nodetest.CSV(3)), Source{})
	f.ok(err)
	grown := nodetest.Schema(t)
	grown.Columns = append(grown.Columns, schemas.Column{Name: "who", Owner: true})
	grown.Complete()
	f.ok(s.SetSchema(grown))
	if got := f.erase("77").Tables[0]; got.Ownerless != 3 || got.Count != 0 ||
		s.List()[0].Rows != 3 {
		t.Errorf("%+v, want three rows without an owner", got)
	}
}

func TestOwnersInASmallRangeAreRefused(t *testing.T) {
	f := threeTables(t)
	small := f.schema(`"hashed":true,"owner":true,"min":1,"max":5000`)
	_, err := f.SetSchema("small", small)
	nodetest.WantError(t, err, "column who", "1 to 5000", "remove the column's min and max")
	grown := *f.table("grown", hashedOwner).Schema()
	grown.Columns = append(slices.Clip(grown.Columns),
		schemas.Column{Name: "payer", Kind: schemas.ID, Hashed: true, Owner: true, Min: 1, Max: 9})
	_, err = f.SetSchema("", &grown)
	nodetest.WantError(t, err, "column payer", "remove the column's min and max")

	small.Name = "small" // an earlier version accepted this schema
	f.ok(f.table("small", noOwner).SetSchema(small))
	f.add("small", "77@-3=1")
	f.ok(f.Suspend(t.Context(), []string{"77"}))
	if o := f.erase("77"); fmt.Sprint(o.Colliding, o.Gaps()) != "[small] [collisions]" {
		t.Errorf("tables %v, gaps %v", o.Colliding, o.Gaps())
	}
	f.want("a", "2 4")
	_, err = f.SetSchema("", small)
	f.ok(err)
	f.add("small", "5@-2=2")
	f.want("small", "1 2")
}

func TestTombstoneBlocksOnlyEarlierRows(t *testing.T) {
	f := threeTables(t)
	f.add("a", "77@0.3=5") // local time, read as UTC
	f.erase("77")
	f.now = f.now.Add(2 * oneDay)
	f.restart()
	const export = "77@-3=1 5@-2=2 77.0@=3 77@0.3=5 77@1=6 77@900=7"
	for i, step := range []struct {
		lift func() (*Tombstone, error)
		want string
	}{
		{nil, "2 6"},
		{func() (*Tombstone, error) { return f.Lift("77", false) }, "2 3 6 7"},
		{func() (*Tombstone, error) { return f.Lift("77", true) }, "1 2 3 5 6 7"},
	} {
		if step.lift != nil {
			_, err := step.lift()
			f.ok(err)
		}
		for k, who := range []string{hashedOwner, numberedOwner, listedOwner} {
			name := fmt.Sprint("new", i, k)
			f.table(name, who)
			got := f.add(name, export)
			f.want(name, step.want)
			if got.Blocked != 6-got.Added {
				t.Errorf("%s: %s", name, got)
			}
		}
	}
	if _, err := f.Lift("5", false); !errors.Is(err, retention.ErrNotErased) {
		t.Errorf("lifting for another customer: %v", err)
	}
}

func TestErasureHoldsForEveryWayIn(t *testing.T) {
	f := threeTables(t)
	f.erase("77")
	b := f.named("b")
	got, err := b.Import(t.Context(), io.MultiReader(strings.NewReader(f.csv("77@-3=5"))), Source{})
	if err != nil || got.Added != 0 ||
		!strings.Contains(got.String(), "1 row of erased customers") {
		t.Errorf("a pipe: %s, %v", got, err)
	}
	batch, err := b.Append(t.Context(), strings.NewReader(f.csv("77@-3=5 77.0@=5")), Source{}, "")
	if err != nil || batch.Added != 0 || batch.Blocked != 2 {
		t.Errorf("a batch: %+v, %v", batch, err)
	}
	later := float64(f.now.Add(time.Hour).Unix())
	taken, err := b.AddOutcomes([]Outcome{
		{ID: "earlier", Rows: []schemas.Row{{77, later - 7200, 6, 1}}},
		{ID: "guessed", Rows: []schemas.Row{{77, later, 7, 1}}, Undated: true},
		{ID: "later", Rows: []schemas.Row{{77, later, 8, 1}}}}, false, f.now)
	if err != nil || taken.Blocked != 2 || len(taken.Added[2]) != 1 {
		t.Errorf("feedback: %+v, %v", taken, err)
	}
	f.want("b", "2 4")
	wantCount(t, b, Validation, 1) // the later outcome
	if list := b.List(); len(list) != 2 {
		t.Errorf("imports: %+v, want none without rows", list)
	}
}

// atEnd is an empty reader that calls a function.
type atEnd func()

func (f atEnd) Read([]byte) (int, error) { f(); return 0, io.EOF }

func TestImportUnderWayBringsNoErasedRows(t *testing.T) {
	tier.Long.Require(t)
	f := threeTables(t)
	for _, id := range []string{"6", "77"} {
		rows := f.csv(strings.Repeat("77@-3="+id+" ", 4000)) // more than the reader's read-ahead buffer
		_, err := f.named("b").Import(t.Context(),
			io.MultiReader(strings.NewReader(rows), atEnd(func() { f.erase(id) })),
			Source{Part: Held})
		if id == "6" {
			f.ok(err)
		} else {
			nodetest.WantError(t, err, "erased during the import")
		}
	}
	if n := f.owner("77").Count(); n > 0 {
		t.Errorf("%d rows are back", n)
	}
}

func TestErasureHoldsForRestores(t *testing.T) {
	f := threeTables(t)
	lock, unlock := nodetest.LockPair(t)
	var before, after bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &before, lock))
	f.erase("77")
	f.now = f.now.Add(2 * oneDay)
	f.add("a", "77@1=5")
	f.ok(f.Backup(t.Context(), "", &after, lock))
	_, err := f.Lift("77", false) // allows new rows only; the existing ones stay erased
	f.ok(err)
	for _, name := range []string{"a", "b", "c"} {
		_, err = f.Drop(name)
		f.ok(err)
	}
	_, err = f.Restore(t.Context(), "", &before, unlock)
	f.ok(err)
	other := newForgetful(t)
	other.now = f.now
	other.erase("5")
	_, err = other.Restore(t.Context(), "", &after, unlock)
	f.ok(err)
	other.restart()
	other.add("b", "77@-3=6 5@-3=7 6@-3=8")
	for _, name := range []string{"a", "b", "c"} {
		f.want(name, "2 4")
	}
	other.want("a", "4 5")
	other.want("b", "4 8")
}

// historyTable creates the table h with the columns who, at, n and y, and a history of n grouped by
// the given column.
func (f *forgetful) historyTable(by string) (add func(rows string), histories func() string) {
	_, err := f.SetSchema("h", nodetest.ParseSchema(f.t, `{"name":"h","unit":"row","label":"n",
		"columns":[{"name":"who","kind":"id",`+numberedOwner+`},{"name":"at","kind":"time"},
		{"name":"n","kind":"id","min":1,"max":9},
		{"name":"history","kind":"sequence","length":3,"max":9,"of":"n","by":"`+by+`"},
		{"name":"y","kind":"id","min":1,"max":9}]}`))
	f.ok(err)
	return func(rows string) { f.add("h", rows) }, func() string {
		rows, err := f.named("h").Rows(Train)
		f.ok(err)
		var all []string
		for _, row := range rows {
			all = append(all, fmt.Sprint(row[3:6]))
		}
		return strings.Join(all, " ")
	}
}

func TestErasedRowsLeaveTheHistoriesOfOthers(t *testing.T) {
	f := newForgetful(t)
	add, histories := f.historyTable("y") // all rows have the same y, as a household would
	add("5@-4=1 77@-3=2 5@-2=3")
	f.ok(f.named("h").AddExample("p", schemas.Row{5, float64(f.now.Unix()), 4, 1, 2, 3, 1}, f.now))
	f.erase("77")
	if got, want := histories(), "[0 0 0] [0 0 1] [0 1 3]"; got != want {
		t.Errorf("histories %s, want %s", got, want)
	}
	add("77@-9=7 77@-8=8 6@-7=9")
	if got, want := histories(), "[0 0 9] [0 9 1] [9 1 3] [0 0 0]"; got != want {
		t.Errorf("after an old export: histories %s, want %s", got, want)
	}
}
