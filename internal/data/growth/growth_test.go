package growth_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// growing returns a schema with Grow set and the given columns. It adds the label y unless the
// columns include it.
func growing(columns ...schemas.Column) *schemas.Schema {
	s := &schemas.Schema{Name: "shop", Unit: "order", Label: "y", Grow: true, Columns: columns}
	if schemas.ColumnIndex(s, "y") < 0 {
		s.Columns = append(slices.Clip(s.Columns),
			schemas.Column{Name: "y", Kind: schemas.Boolean, Required: true})
	}
	s.Complete()
	return s
}

var (
	grownKind = schemas.Column{Name: "x", Kind: schemas.Category,
		Categories: []string{"shoes", "t shirt"}}
	grownCount = schemas.Column{Name: "n", Kind: schemas.Numeric, Max: 7}
)

// grownFrom reads a file, and checks that its rows fit the grown schema and that s is unchanged.
func grownFrom(
	t *testing.T, s *schemas.Schema, how readers.CSV, file string,
) (*growth.Growth, string, validate.Skipped, error) {
	t.Helper()
	before, g := s.Digest(), growth.New(s)
	how.Growth = g
	var rows []schemas.Row
	skipped, err := readers.Format("").Read(strings.NewReader(file), "f", s, how,
		func(_ int, row schemas.Row) error { rows = append(rows, row); return nil })
	wrong := errors.Join(s.Validate(), g.Schema().Validate())
	for _, row := range rows {
		wrong = errors.Join(wrong, g.Schema().Check(row))
	}
	if wrong != nil || s.Digest() != before || g.Changed() != (g.Schema().Digest() != before) {
		t.Fatalf("%.200q: %v; changed: %v, %.300s", file, wrong, g.Changed(), g.Schema().Encode())
	}
	return g, fmt.Sprint(rows), skipped, err
}

func numberedWords(n int) (words []string) {
	for i := range n {
		words = append(words, fmt.Sprint("w", i))
	}
	return words
}

func TestNewValuesGrowASchema(t *testing.T) {
	with := func(c schemas.Column, edit func(*schemas.Column)) schemas.Column { edit(&c); return c }
	for _, c := range []struct {
		column            schemas.Column
		values, rows, say string // values are used for both CSV and JSON
	}{
		{grownKind, `"skis"|"SKIS"|"Shoes"|"T  Shirt"|"NULL"|7.0|7`, "2 2 0 1 NaN 3 3",
			`new values in x: "skis", "7"; 1 value of x counts as unknown ("NULL": ` + nullHint + ")"},
		{with(grownKind, func(c *schemas.Column) { c.Key = true }), `"Shoes"|"shoes"`, "2 0",
			`new values in x: "Shoes"`},
		{with(grownKind, func(c *schemas.Column) { c.Open = true }), `"skis"|"SHOES"`, "2 0",
			`new values in x: "skis"`},
		{with(grownKind, func(c *schemas.Column) { c.Categories = numberedWords(1023) }),
			`"a"|"b"|"A"|"c"`, "1023 NaN 1023 NaN",
			`new values in x: "a"; 2 values of x count as unknown (the column has reached its limit of ` +
				`1024 values)`},
		{grownKind, `"` + strings.Repeat("long ", 60) + `"`, "NaN",
			"1 value of x counts as unknown (too long for a category)"},
		{schemas.Column{Kind: schemas.ID, Categories: []string{"a", "b"}}, `"A"|"b"|"A"`, "3 2 3",
			`new values in x: "A"`},
		{schemas.Column{Kind: schemas.ID, Min: 10, Max: 100}, `101|3`, "101 3",
			"x now ranges from 1 to 200"},
		{grownCount, `8|8.5|"$8"`, "8 8.5 8", "x now ranges from 0 to 9"},
		{schemas.Column{Kind: schemas.Numeric, Min: 100, Max: 200}, `95`, "95",
			"x now ranges from 0 to 200"},
		{schemas.Column{Kind: schemas.Numeric, Max: 400, LongTail: true}, `-12.5`, "-12.5",
			"x now ranges from -100 to 400"},
		{schemas.Column{Kind: schemas.Sequence, Length: 2, Max: 10}, `"3 17"`, "3 17",
			"x now ranges from 0 to 20"},
		{schemas.Column{Kind: schemas.Boolean}, `2|1`, "NaN 1",
			"1 value of x counts as unknown (neither true nor false)"},
	} {
		c.column.Name = "x"
		table, objects := "x,y\n", ""
		for v := range strings.SplitSeq(c.values, "|") {
			table, objects = table+v+",no\n", objects+`{"x":`+v+`,"y":false}`+"\n"
		}
		for _, file := range []string{table, objects} {
			s := growing(c.column)
			g, rows, _, err := grownFrom(t, s, readers.CSV{}, file)
			rows = strings.NewReplacer(" 0]", "", "[", "", "]", "").Replace(rows)
			if err != nil || rows != c.rows || g.Grown().String() != c.say {
				t.Errorf("%.80q: %v: rows %s; %s", file, err, rows, g.Grown())
			}
			if c.column.Open {
				continue
			}
			if _, err := readers.Format("").Check(strings.NewReader(file), "f", s,
				readers.CSV{}); err != nil {
				t.Errorf("%.80q, checked: %v", file, err)
			}
			_, err = readers.Format("").Read(strings.NewReader(file), "f", s, readers.CSV{},
				func(_ int, row schemas.Row) error { return s.Check(row) })
			if !errors.As(err, new(*validate.BadRow)) {
				t.Errorf("%.80q, without a Growth: %v, want a bad row", file, err)
			}
			s.Grow = false
			if g, _, _, err := grownFrom(t, s, readers.CSV{}, file); !errors.Is(err,
				growth.ErrStrict) || g.Changed() {
				t.Errorf("%.80q, without grow: %v", file, err)
			}
		}
	}
}

func TestGrowthAcceptsNoBadValues(t *testing.T) {
	full := schemas.Column{Name: "x", Kind: schemas.Category, Categories: numberedWords(1024),
		Key: true}
	id := schemas.Column{Name: "n", Kind: schemas.ID, Min: 1, Max: 9}
	for _, c := range []struct {
		s    *schemas.Schema
		file string
	}{
		{growing(grownCount), "n,y\nInf,1\n"},
		{growing(grownCount), "n,y\n1e300,1\n"},
		{growing(grownCount), "n,y\nmany,1\n"},
		{growing(grownCount), "n,y\n1,perhaps\n"},
		{growing(grownCount), "n,y\n1,2\n"},
		{growing(id), "n,y\n10.5,1\n"},
		{growing(id), "n,y\n0,1\n"},
		{growing(id), "n,y\n16777216,1\n"},
		{growing(full), "x,y\nnew,1\n"},
		{growing(grownKind), "x,y\n\xff\x81,1\n"},
	} {
		for _, c.s.Grow = range []bool{true, false} {
			g, _, _, err := grownFrom(t, c.s, readers.CSV{}, c.file)
			if err == nil || errors.Is(err, growth.ErrStrict) || g.Changed() {
				t.Errorf("%q, grow %v: %v; %s", c.file, c.s.Grow, err, g.Grown())
			}
		}
	}
}

func TestRowsThatAreLeftOutGrowNothing(t *testing.T) {
	s := growing(grownKind, grownCount, schemas.Column{Name: "y", Kind: schemas.Category,
		Categories: []string{"a"}})
	file := "x,n,y\nhats,bad,a\nHats,50,\ncaps,60,NULL\nskis,1,A\nHATS,2,a\n"
	g, rows, skipped, err := grownFrom(t, s, readers.CSV{SkipBad: 1}, file)
	const say = `new values in x: "skis", "HATS"; new class of the label y: "A"`
	if err != nil || rows != "[[2 1 1] [3 2 0]]" || g.Grown().String() != say || skipped.Rows != 1 ||
		skipped.NoOutcome != 2 {
		t.Errorf("%v: %s, %+v; %s", err, rows, skipped, g.Grown())
	}
	s.Grow = false
	if _, _, _, err := grownFrom(t, s, readers.CSV{}, "x,n,y\nshoes,1,\n"); !errors.Is(err,
		growth.ErrStrict) {
		t.Errorf("without grow: %v", err)
	}
}

func TestHistoriesFollowAGrowingCatalogue(t *testing.T) {
	s := growing(schemas.Column{Name: "who", Owner: true},
		schemas.Column{Name: "y", Kind: schemas.ID, Categories: []string{"a", "b"}},
		schemas.Column{Name: "past", Kind: schemas.Sequence, Length: 2, Max: 2, Of: "y", By: "who"})
	g := growth.New(s)
	var rows []schemas.Row
	_, err := readers.CSV{Growth: g}.Read(strings.NewReader("who,y\nu1,c\nu2,d\nu2,a\n"),
		"f", s, func(_ int, row schemas.Row) error {
			rows = append(rows,
				row)
			return g.Schema().Check(row)
		})
	if err != nil {
		t.Fatal(err)
	}
	other := growth.New(s) // assigns the indices 3 and 4 first
	for _, item := range []string{"e", "f"} {
		err = errors.Join(err, other.Set(make(schemas.Row, 4), "y", item))
	}
	next, adopt, _ := g.Rebase(other.Schema())
	err = errors.Join(err, adopt(rows[1]), adopt(rows[2]), next.Schema().Validate())
	if got := fmt.Sprint(rows[2][1:], next.Schema().Columns[1].Categories); err != nil ||
		got != "[1 0 5] [a b e f d]" {
		t.Errorf("%v: %s", err, got)
	}
	if _, _, err := g.Rebase(growing(grownKind, grownCount)); err == nil {
		t.Error("rebased onto another schema")
	}
}

func TestColumnsMayComeAndGo(t *testing.T) {
	kind, count := grownKind, grownCount
	count.Aliases = []string{"Menge"}
	for _, c := range []struct{ file, want string }{
		{"id,who,x,n,y,coupon\nA,u,shoes,1,1,z\n", "1 [coupon] []"},
		{"id,who,x,y\nA,u,shoes,1\n", "NaN [] [n]"},
		{"id,who,x,MENGE,y\nA,u,shoes,2,1\n", "2 [] []"},
		{`{"id":"A","who":null,"x":"shoes","Menge":3,"y":1,"more":{"a":[]}}`, "3 [more] []"},
		{`{"id":"A","who":"u","x":"shoes","y":1}`, "NaN [] [n]"},
		{"id,who,x,n,Menge,y\n", `"n" and "Menge" are aliases of the same column`},
		{"id,who,x,count,y\n", `column n is absent; if it was renamed to "count", ` +
			`set aliases: ["Menge", "count"]`},
		{`{"id":"A","who":"u","x":"shoes","count":3,"y":1}`, `aliases: ["Menge", "count"]`},
		{`{"id":"A","who":"u","x":"shoes","n":3,"outcome":1}`, `column y is absent`},
		{`{"ID":"A","who":"u","x":"shoes","n":3,"y":1}`, `aliases: ["ID"]`},
		{"id,whose,extra,x,n,y\n", `aliases: ["whose"]`},
		{"who,x,n,y\n", `"id" of schema shop is missing`},
		{"id,x,n,y\n", `"who" of schema shop is missing`},
		{`{"id":"A","x":"shoes","n":3,"y":1}`, `"who" of schema shop is missing`},
		{"id,who,x,n\n", `"y" of schema shop is missing`},
	} {
		s := growing(count, kind, schemas.Column{Name: "id", Key: true},
			schemas.Column{Name: "who", Owner: true})
		_, rows, skipped, err := grownFrom(t, s, readers.CSV{}, c.file)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(strings.Fields(rows)[0][2:], " ", skipped.Further, skipped.Absent)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: %s, want %s", c.file, got, c.want)
		}
		s.Grow = false
		if _, _, _, strict := grownFrom(t, s, readers.CSV{},
			c.file); strings.Contains(c.file, ",y") && errors.Is(strict,
			growth.ErrStrict) != (err == nil && !strings.HasSuffix(got, "[] []")) {
			t.Errorf("%q, without grow: %v", c.file, strict)
		}
	}
}

func TestTypedFilesHaveAliasesAndFurtherColumns(t *testing.T) {
	for _, name := range []string{"orders-pandas.parquet", "orders-pandas.xlsx"} {
		s := growing(grownCount, schemas.Column{Name: "y", Kind: schemas.Boolean,
			Aliases: []string{"PAID"}})
		file := string(typedSample(t, name))
		d := datatest.DraftOf(t, file, readers.CSV{})
		number := slices.IndexFunc(d.Schema.Columns,
			func(c schemas.Column) bool { return c.Kind == schemas.Numeric })
		if _, _, _, err := grownFrom(t, s, readers.CSV{}, file); !errors.Is(err,
			validate.ErrUnknownColumn) {
			t.Errorf("%s, without the alias: %v", name, err)
		}
		s.Columns[0].Aliases, s.Columns[0].Max = []string{d.Schema.Columns[number].Name}, .5
		g, rows, skipped, err := grownFrom(t, s, readers.CSV{}, file)
		if err != nil || !g.Changed() || strings.Count(rows, "[") != 1+d.Rows || skipped.Further == nil {
			t.Errorf("%s: %v, %+v, %.100s", name, err, skipped, rows)
		}
	}
}

// Image imports use Plain.
func TestPlainKeepsNewValuesAndAbsentColumns(t *testing.T) {
	s := growing(grownKind, grownCount)
	var out bytes.Buffer
	_, _, err := readers.FormatCSV.Plain(strings.NewReader("x,y\nskis,1\n"), "f", s,
		readers.CSV{Growth: growth.New(s)}, &out)
	g, rows, _, again := grownFrom(t, s, readers.CSV{}, out.String())
	if err != nil || again != nil || rows != "[[2 NaN 1]]" || !slices.Equal(g.Absent(), []int{1}) {
		t.Errorf("%v, %v: %s from %s", err, again, rows, &out)
	}
}

func BenchmarkGrowth(b *testing.B) {
	var file strings.Builder
	file.WriteString("x,z,n,y\n")
	for i := range 100_000 {
		fmt.Fprintf(&file, "w%d,w%d,%.2f,%d\n", i%3, i%40, math.Mod(float64(i)*.37, 7), i%2)
	}
	s := growing(schemas.Column{Name: "x", Kind: schemas.Category, Categories: numberedWords(3)},
		schemas.Column{Name: "z", Kind: schemas.Category, Categories: numberedWords(40)},
		grownCount)
	for _, s.Grow = range []bool{false, true} {
		b.Run(fmt.Sprint("grow=", s.Grow), func(b *testing.B) {
			for b.Loop() {
				r := strings.NewReader(file.String())
				if _, err := readers.FormatCSV.Check(r, "f", s, readers.CSV{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func typedSample(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "readers", "testdata", "typed", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}
