package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/store/internal/engine"
)

// growingStore returns a store with the columns kind, n and y, followed by any extra columns.
func growingStore(t testing.TB, more ...schemas.Column) *Store {
	schema := &schemas.Schema{Name: "shop", Unit: "order", Label: "y", Grow: true,
		Columns: append([]schemas.Column{
			{Name: "kind", Kind: schemas.Category, Categories: []string{"shoes"}},
			{Name: "n", Kind: schemas.Numeric, Max: 7},
			{Name: "y", Kind: schemas.Boolean, Required: true}}, more...)}
	schema.Complete()
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(schema))
	return s
}

// wantGrown checks the categories of a growingStore, and the columns kind and n of its rows.
func wantGrown(t *testing.T, s *Store, want string) {
	t.Helper()
	sn := s.Snapshot()
	defer sn.Close()
	words := sn.Schema().Columns[0].Categories
	var rows []string
	must(t, sn.Scan(func(row schemas.Row, _ *Meta) error {
		word := "-"
		if row[0] >= 0 {
			word = words[int(row[0])]
		}
		rows = append(rows, fmt.Sprint(word, "=", row[1]))
		return sn.Schema().Check(row)
	}))
	slices.Sort(rows)
	if got := fmt.Sprint(words, rows); got != want {
		t.Errorf("the table has %s, want %s", got, want)
	}
}

// bothWays runs a test once with files and once with batches. The function passed to the test
// imports rows, and returns the row counts and the schema growth as text.
func bothWays(t *testing.T, test func(*testing.T, func(*Store, io.Reader) (string, error))) {
	t.Run("file", func(t *testing.T) {
		test(t, func(s *Store, r io.Reader) (string, error) {
			got, err := s.Import(t.Context(), r, Source{Name: "f", Exports: ExportsRows})
			return fmt.Sprint(got.Added, got.Replaced, got.Unchanged, got.Skipped.NoOutcome,
				got.Grown), err
		})
	})
	t.Run("batch", func(t *testing.T) {
		test(t, func(s *Store, r io.Reader) (string, error) {
			got, err := s.Append(t.Context(), r, Source{Name: "f"}, "")
			return fmt.Sprint(got.Added, got.Replaced, got.Unchanged, got.Skipped.NoOutcome,
				got.Grown), err
		})
	})
}

// readHook is a reader that calls a function when it is reached.
type readHook func() error

func (do readHook) Read([]byte) (int, error) { return 0, do() }

func TestRowsAndGrowthAreOneCommit(t *testing.T) {
	bothWays(t, func(t *testing.T, send func(*Store, io.Reader) (string, error)) {
		s := growingStore(t, orderKey)
		const file = "id,kind,n,y\nA,skis,8,1\n"
		old, first := s.Snapshot(), s.Schema().Digest()
		defer old.Close()
		for _, r := range []io.Reader{
			strings.NewReader(file + "B,hats,many,1\n"),
			strings.NewReader(file + "A,hats,1,1\n"),
			io.MultiReader(strings.NewReader(file),
				readHook(func() error { return context.Canceled })),
		} {
			if _, err := send(s, r); err == nil || s.Schema().Digest() != first {
				t.Errorf("%v: %s", err, s.Schema().Encode())
			}
		}
		s.db().SetBeforeWrite(func() error { return errors.New("no disk") })
		if _, err := send(s, strings.NewReader(file)); err == nil || s.Schema().Digest() != first {
			t.Errorf("%v: %s", err, s.Schema().Encode())
		}
		s.db().SetBeforeWrite(func() error { return nil })
		got, err := send(s, strings.NewReader(file))
		if err != nil || got != `1 0 0 0 new values in kind: "skis"; n now ranges from 0 to 9` ||
			old.Schema().Digest() != first {
			t.Errorf("%s, %v", got, err)
		}
		wantGrown(t, reopen(t, s), "[shoes skis] [skis=8]")
	})
}

// Both imports assign the number 1 to their new category. The key column grows too.
func TestImportsGrowATableAtOnce(t *testing.T) {
	bothWays(t, func(t *testing.T, send func(*Store, io.Reader) (string, error)) {
		s := growingStore(t, schemas.Column{Name: "id", Kind: schemas.ID,
			Categories: []string{"A", "B"}, Key: true})
		var other error
		meanwhile := readHook(func() error {
			if len(s.List()) == 0 {
				_, other = send(s,
					strings.NewReader("id,kind,n,y\nC,hats,1,1\nD,Skis,30,1\nE,hats,3,1\n"))
			}
			return io.EOF
		})
		got, err := send(s, io.MultiReader(
			strings.NewReader("id,kind,n,y\nF,caps,8,1\nE,caps,3,1\nD,skis,30,1\n"), meanwhile))
		if err != nil || other != nil ||
			got != `1 1 1 0 new values in kind: "caps"; new values in id: "F"` {
			t.Errorf("%s, %v, %v", got, err, other)
		}
		wantGrown(t, s, "[shoes hats Skis caps] [Skis=30 caps=3 caps=8 hats=1]")
	})
}

func TestForgottenRowsGrowNothing(t *testing.T) {
	bothWays(t, func(t *testing.T, send func(*Store, io.Reader) (string, error)) {
		f := aging(t)
		schema := growingStore(t, schemas.Column{Name: "at", Kind: schemas.Time},
			schemas.Column{Name: "who", Kind: schemas.ID, Owner: true,
				Categories: []string{"a", "b"}}).Schema()
		s, err := f.SetSchema("shop", schema)
		must(t, err)
		f.erase("anna")
		got, err := send(s, strings.NewReader("who,at,kind,n,y\nanna,,Anna Haas,70,1\n"+
			"c,2025-10-01,old,80,1\nd,2026-03-04,skis,2,1\n"))
		if err != nil || got != `1 0 0 0 new values in kind: "skis"; new values in who: "d"` {
			t.Errorf("%s, %v", got, err)
		}
		wantGrown(t, s, "[shoes skis] [skis=2]")
	})
}

func TestOpenOutcomesAndAbsentColumnsLeaveStoredRows(t *testing.T) {
	bothWays(t, func(t *testing.T, send func(*Store, io.Reader) (string, error)) {
		s := growingStore(t, orderKey)
		for _, c := range []struct{ file, counts, rows string }{
			{"id,kind,n,y\n", "0 0 0 0 ", ""},
			{"id,kind,n,y\nA,shoes,1,1\nB,shoes,2,\n", "1 0 0 1 ", "shoes=1"},
			{"id,kind,n,y\nA,hats,5,\n", "0 0 0 1 ", "shoes=1"},
			{"id,kind,n,y\nB,shoes,2,0\n", "1 0 0 0 ", "shoes=1 shoes=2"},
			{"id,n,y\nA,1,1\nB,3,0\nC,4,0\n", "1 1 1 0 ", "-=4 shoes=1 shoes=3"},
			{`[{"id":"A","kind":null,"y":1},{"id":"B","n":6,"y":0},{"id":"C","y":0}]`, "0 2 1 0 ",
				"-=1 -=4 shoes=6"},
			{"[]", "0 0 0 0 ", "-=1 -=4 shoes=6"},
		} {
			if got, err := send(s, strings.NewReader(c.file)); err != nil || got != c.counts {
				t.Errorf("%q: %s, %v", c.file, got, err)
			}
			wantGrown(t, s, "[shoes] ["+c.rows+"]")
		}
		s = growingStore(t)
		for _, file := range []string{"shoes,1,\n", "shoes,1,1\n", ""} {
			_, err := send(s, strings.NewReader("kind,n,y\n"+file))
			must(t, err)
		}
		wantGrown(t, s, "[shoes] [shoes=1]")
		if _, err := send(s, strings.NewReader("")); err == nil {
			t.Error("an empty file is a day without rows")
		}
		_, err := send(ordersStore(t), strings.NewReader(ordersFrom(0, 0)))
		if !errors.Is(err, growth.ErrStrict) {
			t.Errorf("no rows, without grow: %v", err)
		}
	})
}

// Every row adds a new item to a large catalogue.
func TestSingleRowsGrowATableInTheJournal(t *testing.T) {
	tier.Long.Require(t)
	items := schemas.Column{Name: "item", Kind: schemas.ID}
	for i := range 2000 {
		items.Categories = append(items.Categories, fmt.Sprint("article-", i))
	}
	s := growingStore(t, items)
	const rows = engine.JournalPages + 5
	pages := pagesWritten(s, rows, func(i int) {
		_, err := s.Append(t.Context(),
			strings.NewReader(fmt.Sprintf("item,kind,n,y\nnew%d,shoes,%[1]d,1\n", i)), Source{}, "")
		must(t, err)
	})
	if pages > 2*rows || s.Schema().Columns[3].Max != 2000+rows {
		t.Errorf("%d pages for %d rows, and %v items", pages, rows, s.Schema().Columns[3].Max)
	}
	want := s.Schema().Digest()
	after := killed(t, s)
	must(t, after.Close())
	if after.Schema().Digest() != want || killed(t, after).Schema().Digest() != want ||
		reopen(t, s).Schema().Digest() != want {
		t.Error("a kill or a restart loses growth")
	}
}
