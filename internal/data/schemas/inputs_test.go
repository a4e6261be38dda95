package schemas_test

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// column returns inputs that consist of the named column and the required column shop.
func column(name string, v schemas.Values) iter.Seq2[string, *schemas.Values] {
	return func(yield func(string, *schemas.Values) bool) {
		_ = yield("shop", &schemas.Values{Texts: slices.Repeat([]string{"a"}, v.Len())}) &&
			yield(name, &v)
	}
}

// Values that a column has not seen are replaced, whatever their representation: they count as
// missing, or are clamped to the range. The result lists them.
func TestUnseenValues(t *testing.T) {
	s, nan := datatest.Visits(t), math.NaN()
	for _, c := range []struct {
		name string
		v    schemas.Values
		at   int
		want []float64
		said string
	}{
		{"age", schemas.Values{Mixed: []any{31.0, 1e30, -11.0, nil}}, 0,
			[]float64{31, 90, -10, nan}, "age 1: 1e+30 is outside [-10, 90], treated as 90; age 2: -11 is " +
				"outside [-10, 90], treated as -10"},
		{"age", schemas.Values{Numbers: []float64{31, math.Inf(1), nan, 90}}, 0,
			[]float64{31, 90, nan, 90}, "age 1: +Inf is outside [-10, 90], treated as 90"},
		{"age", schemas.Values{Texts: []string{"31", "91", ""}}, 0, []float64{31, 90, nan},
			"age 1: 91 is outside [-10, 90], treated as 90"},
		{"day", schemas.Values{Texts: []string{"Tue", "Sun", "Tue"}}, 2, []float64{1, nan, 1},
			`day 1: "Sun" is not one of the column's 3 categories, treated as missing`},
		{"day", schemas.Values{Mixed: []any{"Tue", 7.0}}, 2, []float64{1, nan},
			`day 1: "7" is not one of the column's 3 categories, treated as missing`},
		{"member", schemas.Values{Booleans: []bool{true, false}}, 3, []float64{1, 0}, ""},
	} {
		var said []string
		rows, err := s.ReadInputs(c.v.Len(), column(c.name, c.v),
			func(column string, row int, why, taken string) {
				said = append(said, fmt.Sprintf("%s %d: %s, %s", column, row, why, taken))
			}, &schemas.RowBuffer{})
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var got []float64
		for _, row := range rows {
			got = append(got, row[c.at])
		}
		if !datatest.Equal(got, c.want) || strings.Join(said, "; ") != c.said {
			t.Errorf("%s: %v, want %v; said %q, want %q", c.name, got, c.want, said, c.said)
		}
		_, err = s.ReadInputs(c.v.Len(), column(c.name, c.v), nil, &schemas.RowBuffer{})
		if (err == nil) != (c.said == "") {
			t.Errorf("%s: refusing gives error %v", c.name, err)
		}
	}
	for _, wrong := range []schemas.Values{{Mixed: []any{"old"}}, {Texts: []string{"NaN"}},
		{Booleans: []bool{true}}, {Mixed: []any{[]any{1.0}}}} {
		if _, err := s.ReadInputs(1, column("age", wrong), func(string, int, string, string) {},
			&schemas.RowBuffer{}); err == nil {
			t.Errorf("%v is taken as an age", wrong)
		}
	}
}

// An unknown id counts as missing, unless ids start at 0, because a missing id would then look like
// a real one. A sequence simply omits an unknown id.
func TestUnseenIDs(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"x","unit":"row","label":"y","columns":[{"name":"user","kind":"id","min":1,"max":9},
		{"name":"first","kind":"id","max":9,"required":true},{"name":"seen","kind":"sequence","max":5,"length":3},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	read := func(user, first float64, seen string) (schemas.Row, error) {
		rows, err := s.ReadInputs(1, func(yield func(string, *schemas.Values) bool) {
			_ = yield("user", &schemas.Values{Numbers: []float64{user}}) &&
				yield("first", &schemas.Values{Numbers: []float64{first}}) &&
				yield("seen", &schemas.Values{Texts: []string{seen}})
		}, func(string, int, string, string) {}, &schemas.RowBuffer{})
		if err != nil {
			return nil, err
		}
		return rows[0], nil
	}
	for seen, want := range map[string]schemas.Row{
		"1 2 3": {9, 0, 1, 2, 3, 0}, "6 1 2": {9, 0, 0, 1, 2, 0}, "1 2 6 3 4 7": {9, 0, 0, 3, 4, 0},
		"6": {9, 0, 0, 0, 0, 0}, "": {9, 0, 0, 0, 0, 0},
	} {
		if row, err := read(9, 0, seen); err != nil || !datatest.Equal(row, want) {
			t.Errorf("%q: %v, want %v, error %v", seen, row, want, err)
		}
	}
	if row, err := read(10, 9, ""); err != nil || !math.IsNaN(row[0]) {
		t.Errorf("another user: %v, %v", row, err)
	}
	for name, c := range map[string]struct {
		user, first float64
		seen        string
	}{"half a user": {1.5, 0, ""}, "beyond ids from 0": {1, 10, ""},
		"no id in a sequence": {1, 0, "1 0 9"}, "a word": {1, 0, "one"}} {
		if row, err := read(c.user, c.first, c.seen); err == nil {
			t.Errorf("%s: %v", name, row)
		}
	}
}

// Rows passed in one call get the same features as they would separately. A call without rows
// returns no features.
func TestRowFeatures(t *testing.T) {
	tier.Long.Require(t)
	schema, rows, _, err := datatest.ShoppersCopy()
	if err != nil {
		t.Fatal(err)
	}
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows[:1000]))
	if err != nil {
		t.Fatal(err)
	}
	width := schema.Features()
	all, one := make([]float32, 100*width), make([]float32, width)
	all[7] = 5 // old content must be overwritten
	stats.RowFeatures(rows[:100], all)
	for i, row := range rows[:100] {
		stats.Features(row, one)
		if !slices.Equal(one, all[i*width:(i+1)*width]) {
			t.Fatalf("row %d: %v, want %v", i, all[i*width:(i+1)*width], one)
		}
	}
	stats.RowFeatures(nil, nil)
}
