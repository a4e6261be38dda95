package data

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// growing returns a schema with Grow, of some columns and the label y, which they may include.
func growing(columns ...Column) *Schema {
	s := &Schema{Name: "shop", Unit: "order", Label: "y", Grow: true, Columns: columns}
	if schemas.ColumnIndex(s, "y") < 0 {
		s.Columns = append(slices.Clip(s.Columns), Column{Name: "y", Kind: Boolean, Required: true})
	}
	s.Complete()
	return s
}

var (
	grownKind  = Column{Name: "x", Kind: Category, Categories: []string{"shoes", "t shirt"}}
	grownCount = Column{Name: "n", Kind: Numeric, Max: 7}
)

// grownFrom reads a file, and checks that its rows fit the grown schema and that s has stayed.
func grownFrom(t *testing.T, s *Schema, how CSV, file string) (*Growth, string, Skipped, error) {
	t.Helper()
	before, g := s.Digest(), NewGrowth(s)
	how.Growth = g
	var rows []Row
	skipped, err := Format("").Read(strings.NewReader(file), "f", s, how,
		func(_ int, row Row) error { rows = append(rows, row); return nil })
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
	with := func(c Column, edit func(*Column)) Column { edit(&c); return c }
	for _, c := range []struct {
		column            Column
		values, rows, say string // the values of CSV and JSON alike
	}{
		{grownKind, `"skis"|"SKIS"|"Shoes"|"T  Shirt"|"NULL"|7.0|7`, "2 2 0 1 NaN 3 3",
			`new in x: "skis", "7"; 1 value of x counts as unknown ("NULL": ` + nullCure + ")"},
		{with(grownKind, func(c *Column) { c.Key = true }), `"Shoes"|"shoes"`, "2 0",
			`new in x: "Shoes"`},
		{with(grownKind, func(c *Column) { c.Open = true }), `"skis"|"SHOES"`, "2 0",
			`new in x: "skis"`},
		{with(grownKind, func(c *Column) { c.Categories = numberedWords(1023) }), `"a"|"b"|"A"|"c"`,
			"1023 NaN 1023 NaN", `new in x: "a"; 2 values of x count as unknown (its list is full at 1024)`},
		{grownKind, `"` + strings.Repeat("long ", 60) + `"`, "NaN",
			"1 value of x counts as unknown (too long for a category)"},
		{Column{Kind: ID, Categories: []string{"a", "b"}}, `"A"|"b"|"A"`, "3 2 3", `new in x: "A"`},
		{Column{Kind: ID, Min: 10, Max: 100}, `101|3`, "101 3", "x now ranges from 1 to 200"},
		{grownCount, `8|8.5|"$8"`, "8 8.5 8", "x now ranges from 0 to 9"},
		{Column{Kind: Numeric, Min: 100, Max: 200}, `95`, "95", "x now ranges from 0 to 200"},
		{Column{Kind: Numeric, Max: 400, LongTail: true}, `-12.5`, "-12.5",
			"x now ranges from -100 to 400"},
		{Column{Kind: Sequence, Length: 2, Max: 10}, `"3 17"`, "3 17", "x now ranges from 0 to 20"},
		{Column{Kind: Boolean}, `2|1`, "NaN 1",
			"1 value of x counts as unknown (neither true nor false)"},
	} {
		c.column.Name = "x"
		table, objects := "x,y\n", ""
		for v := range strings.SplitSeq(c.values, "|") {
			table, objects = table+v+",no\n", objects+`{"x":`+v+`,"y":false}`+"\n"
		}
		for _, file := range []string{table, objects} {
			s := growing(c.column)
			g, rows, _, err := grownFrom(t, s, CSV{}, file)
			rows = strings.NewReplacer(" 0]", "", "[", "", "]", "").Replace(rows)
			if err != nil || rows != c.rows || g.Grown().String() != c.say {
				t.Errorf("%.80q: %v: rows %s; %s", file, err, rows, g.Grown())
			}
			if c.column.Open {
				continue
			}
			if _, err := Format("").Check(strings.NewReader(file), "f", s, CSV{}); err != nil {
				t.Errorf("%.80q, checked: %v", file, err)
			}
			_, err = Format("").Read(strings.NewReader(file), "f", s, CSV{},
				func(_ int, row Row) error { return s.Check(row) })
			if !errors.As(err, new(*BadRow)) {
				t.Errorf("%.80q, without a Growth: %v, want a bad row", file, err)
			}
			s.Grow = false
			if g, _, _, err := grownFrom(t, s, CSV{}, file); !errors.Is(err, ErrStrict) || g.Changed() {
				t.Errorf("%.80q, without grow: %v", file, err)
			}
		}
	}
}

func TestGrowthIsNoCureForBadValues(t *testing.T) {
	full := Column{Name: "x", Kind: Category, Categories: numberedWords(1024), Key: true}
	id := Column{Name: "n", Kind: ID, Min: 1, Max: 9}
	for _, c := range []struct {
		s    *Schema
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
			g, _, _, err := grownFrom(t, c.s, CSV{}, c.file)
			if err == nil || errors.Is(err, ErrStrict) || g.Changed() {
				t.Errorf("%q, grow %v: %v; %s", c.file, c.s.Grow, err, g.Grown())
			}
		}
	}
}

func TestRowsThatAreLeftOutGrowNothing(t *testing.T) {
	s := growing(grownKind, grownCount, Column{Name: "y", Kind: Category, Categories: []string{"a"}})
	file := "x,n,y\nhats,bad,a\nHats,50,\ncaps,60,NULL\nskis,1,A\nHATS,2,a\n"
	g, rows, skipped, err := grownFrom(t, s, CSV{SkipBad: 1}, file)
	const say = `new in x: "skis", "HATS"; new class of the label y: "A"`
	if err != nil || rows != "[[2 1 1] [3 2 0]]" || g.Grown().String() != say || skipped.Rows != 1 ||
		skipped.NoOutcome != 2 {
		t.Errorf("%v: %s, %+v; %s", err, rows, skipped, g.Grown())
	}
	s.Grow = false
	if _, _, _, err := grownFrom(t, s, CSV{}, "x,n,y\nshoes,1,\n"); !errors.Is(err, ErrStrict) {
		t.Errorf("without grow: %v", err)
	}
}

func TestHistoriesFollowAGrowingCatalogue(t *testing.T) {
	s := growing(Column{Name: "who", Owner: true},
		Column{Name: "y", Kind: ID, Categories: []string{"a", "b"}},
		Column{Name: "past", Kind: Sequence, Length: 2, Max: 2, Of: "y", By: "who"})
	g := NewGrowth(s)
	var rows []Row
	_, err := CSV{Growth: g}.Read(strings.NewReader("who,y\nu1,c\nu2,d\nu2,a\n"), "f", s,
		func(_ int, row Row) error { rows = append(rows, row); return g.Schema().Check(row) })
	if err != nil {
		t.Fatal(err)
	}
	other := NewGrowth(s) // takes the numbers 3 and 4 first
	for _, item := range []string{"e", "f"} {
		err = errors.Join(err, other.Set(make(Row, 4), "y", item))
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
		{"id,who,x,n,Menge,y\n", `"n" and "Menge" are two names of one column`},
		{"id,who,x,count,y\n", `column n is absent; if it is called "count" now, ` +
			`give it aliases: ["Menge", "count"]`},
		{`{"id":"A","who":"u","x":"shoes","count":3,"y":1}`, `aliases: ["Menge", "count"]`},
		{`{"id":"A","who":"u","x":"shoes","n":3,"outcome":1}`, `column y is absent`},
		{`{"ID":"A","who":"u","x":"shoes","n":3,"y":1}`, `aliases: ["ID"]`},
		{"id,whose,extra,x,n,y\n", `aliases: ["whose"]`},
		{"who,x,n,y\n", `"id" of schema shop is missing`},
		{"id,x,n,y\n", `"who" of schema shop is missing`},
		{`{"id":"A","x":"shoes","n":3,"y":1}`, `"who" of schema shop is missing`},
		{"id,who,x,n\n", `"y" of schema shop is missing`},
	} {
		s := growing(count, kind, Column{Name: "id", Key: true}, Column{Name: "who", Owner: true})
		_, rows, skipped, err := grownFrom(t, s, CSV{}, c.file)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(strings.Fields(rows)[0][2:], " ", skipped.Further, skipped.Absent)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: %s, want %s", c.file, got, c.want)
		}
		s.Grow = false
		if _, _, _, strict := grownFrom(t, s, CSV{}, c.file); strings.Contains(c.file, ",y") &&
			errors.Is(strict, ErrStrict) != (err == nil && !strings.HasSuffix(got, "[] []")) {
			t.Errorf("%q, without grow: %v", c.file, strict)
		}
	}
}

func TestTypedFilesHaveAliasesAndFurtherColumns(t *testing.T) {
	for _, name := range []string{"orders-pandas.parquet", "orders-pandas.xlsx"} {
		s := growing(grownCount, Column{Name: "y", Kind: Boolean, Aliases: []string{"PAID"}})
		file := string(sample(t, name))
		d := draftOf(t, file, CSV{})
		number := slices.IndexFunc(d.Schema.Columns, func(c Column) bool { return c.Kind == Numeric })
		if _, _, _, err := grownFrom(t, s, CSV{}, file); !errors.Is(err, ErrUnknownColumn) {
			t.Errorf("%s, without the alias: %v", name, err)
		}
		s.Columns[0].Aliases, s.Columns[0].Max = []string{d.Schema.Columns[number].Name}, .5
		g, rows, skipped, err := grownFrom(t, s, CSV{}, file)
		if err != nil || !g.Changed() || strings.Count(rows, "[") != 1+d.Rows || skipped.Further == nil {
			t.Errorf("%s: %v, %+v, %.100s", name, err, skipped, rows)
		}
	}
}

// An import of images goes through Plain.
func TestPlainKeepsNewValuesAndAbsentColumns(t *testing.T) {
	s := growing(grownKind, grownCount)
	var out bytes.Buffer
	_, _, err := FormatCSV.Plain(strings.NewReader("x,y\nskis,1\n"), "f", s, CSV{Growth: NewGrowth(s)},
		&out)
	g, rows, _, again := grownFrom(t, s, CSV{}, out.String())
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
	s := growing(Column{Name: "x", Kind: Category, Categories: numberedWords(3)},
		Column{Name: "z", Kind: Category, Categories: numberedWords(40)}, grownCount)
	for _, s.Grow = range []bool{false, true} {
		b.Run(fmt.Sprint("grow=", s.Grow), func(b *testing.B) {
			for b.Loop() {
				r := strings.NewReader(file.String())
				if _, err := FormatCSV.Check(r, "f", s, CSV{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestAFullListCountsItsBlankedPlaces(t *testing.T) {
	names := []string{"a", "b"}
	for len(names) < schemas.MaxCategories {
		names = append(names, schemas.Placeholder(len(names)))
	}
	schema := &Schema{Columns: []Column{{Name: "x", Kind: Category, Categories: names}}}
	got := (&Growth{schema: schema}).whyUnknown(&schema.Columns[0])
	if want := "its list is full at 1024, with 1022 places of removed values"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
