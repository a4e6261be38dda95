package predictionlog

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

const midnight = 20_000 * 24 * 60 * 60

// salesSchema has the given role for its column `number`: key, group or none.
func salesSchema(t *testing.T, role string, maxPrice int) *schemas.Schema {
	number := `{"name":"number","kind":"key","` + role + `":true},`
	if role == "none" {
		number = ""
	}
	s, err := schemas.ParseSchema(fmt.Appendf(nil, `{"name":"s","unit":"row","label":"y","grow":true,
		"columns":[%s{"name":"at","kind":"time"},
		{"name":"who","kind":"id","hashed":true,"owner":true,"min":1,"max":1e15},
		{"name":"item","kind":"numeric","max":9},{"name":"price","kind":"numeric","max":%d},
		{"name":"tag","kind":"numeric","max":9},{"name":"y","kind":"boolean"}]}`, number, maxPrice))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// sale parses "MINUTE CUSTOMER ITEM PRICE TAG" into a row with the number 1. A dash is no value.
func sale(s *schemas.Schema, text string) schemas.Row {
	row := slices.Repeat(schemas.Row{1}, s.Values())
	for i, field := range strings.Fields(text)[:5] {
		x, err := strconv.ParseFloat(field, 64)
		if err != nil {
			x = math.NaN()
		}
		if i == 0 {
			x = midnight + 60*x
		}
		row[len(row)-6+i] = x
	}
	return row
}

func TestMatch(t *testing.T) {
	// A request ends with the minute in which it was made. A result is a role and a stored line.
	for name, c := range map[string]struct {
		role             string
		sources          bool
		requests, stored string
		want             string
	}{
		"lines of an order": {"group", false, "60 1 1 10 1 0,60 1 2 20 1 0",
			"60 1 2 20 1,60 1 1 10 1", "F1 F0"},
		"most inputs changed": {"group", false, "60 1 1 10 1 0,60 1 2 20 1 0",
			"60 1 2 0 9,60 1 1 0 9", "F1 F0"},
		"equal lines": {"group", false, "60 1 1 10 1 0,60 1 1 10 1 0",
			"60 1 1 10 1,60 1 1 10 1", "F0 F1"},
		"a line left the order": {"group", false, "60 1 1 10 1 0,60 1 2 20 1 0", "60 1 2 20 1",
			"S0 F0"},
		"predicted again after the change": {"group", false, "60 1 1 10 9 5,60 1 1 10 1 0",
			"60 1 1 10 9", "R0 F0"},
		"one request per line": {"group", false, "60 1 1 10 1 0,60 1 2 10 1 5",
			"60 1 2 10 9,60 1 1 10 9", "F1 F0"},
		"another day's order":           {"group", false, "60 1 1 10 1 0", "1500 1 1 10 1", "-"},
		"another order with the number": {"group", false, "60 1 1 10 1 0", "600 2 1 10 1", "-"},
		"no time":                       {"group", false, "- 1 1 10 1 0", "1500 1 1 10 9", "F0"},
		"no time, numbers start daily": {"group", false, "- 1 1 10 1 1500",
			"60 1 1 10 1,1500 1 1 10 9", "F1"},
		"no time, undecidable": {"group", false, "- 1 1 10 1 9000", "60 1 1 10 1,1500 1 1 10 1",
			"-"},
		"two tills": {"key", true, "600 - 1 10 1 0,60 - 1 10 1 0",
			"60 - 1 10 9,600 - 1 10 9", "F1 F0"},
		"only the other till": {"key", true, "60 - 1 10 1 0", "600 - 1 10 1", "-"},
		"one till":            {"key", false, "60 1 1 10 1 0", "600 2 2 20 2", "F0"},
		"a clock that is off": {"none", false, "65 1 1 10 1 0,200 1 1 10 1 0",
			"60 1 1 10 1,180 1 1 10 1", "F0 -"},
		"an equal sale a little earlier": {"none", false, "65 1 1 10 1 0",
			"60 1 1 10 1,65 1 1 10 9", "F1"},
		"equal lines predicted again": {"group", false,
			"60 1 1 10 1 0,60 1 1 10 1 0,60 1 1 10 9 5,60 1 1 10 9 5", "60 1 1 10 9,60 1 1 10 9",
			"F0 F1 R0 R1"},
		"a clamped price": {"none", false, "0 1 1 50 1 0", "0 1 1 20 1,0 1 1 95 9,0 1 1 95 1",
			"F2"},
		"dates, one input changed": {"none", false, "0 - 1 10 1 0,0 - 2 20 1 0,0 - 3 30 1 0",
			"0 - 2 20 9,0 - 3 31 9,0 - 1 10 1,0 - 4 40 1", "F2 F0 -"},
		"every sale was predicted": {"none", false, "0 - 1 10 1 0,0 - 2 20 1 0,0 - 3 30 1 0",
			"0 - 3 0 9,0 - 2 0 9,0 - 1 10 1", "F2 F1 F0"},
		"nothing in common": {"none", false, "0 - 1 10 1 0", "0 - 2 20 2", "-"},
		"a customer's lines predicted again": {"none", false,
			"60 1 1 10 1 0,60 1 2 20 1 0,60 1 1 10 9 5,60 1 2 20 9 5", "60 1 1 10 9,60 1 2 20 9",
			"F0 F1 R0 R1"},
		"an export with only dates": {"none", false, "600 1 1 10 1 0", "0 1 1 10 1", "F0"},
		"another customer":          {"none", false, "60 1 1 10 1 0", "60 2 1 10 1", "-"},
		"a sale predicted again": {"none", false, "60 1 1 10 1 0,60 1 1 10 9 5", "60 1 1 10 9",
			"F0 R0"},
		"an abandoned checkout": {"none", false, "0 - 1 10 2 0,0 - 1 10 1 5", "0 - 1 10 1",
			"- F0"},
	} {
		table := salesSchema(t, c.role, 99)
		release := salesSchema(t, c.role, 50).WithoutKeys()
		m := NewMatcher(table, c.sources)
		h := &Header{Identity: IdentityColumns(table)}
		var requests []Request
		for text := range strings.SplitSeq(c.requests, ",") {
			row := sale(release, text)
			minute, _ := strconv.ParseInt(strings.Fields(text)[5], 10, 64)
			requests = append(requests, m.Request(release, h,
				&Entry{At: midnight + 60*minute, Inputs: row, Identity: row[len(row)-6:][:2]}))
		}
		var stored []records.Line
		for text := range strings.SplitSeq(c.stored, ",") {
			stored = append(stored, records.Line{Row: sale(table, text)})
		}
		var got []string
		for _, p := range m.Match(requests, stored) {
			got = append(got, []string{"-", "S", "R", "F"}[p.Role])
			if p.Role != Unpaired {
				got[len(got)-1] += strconv.Itoa(p.Line)
			}
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s: got %s; want %s", name, got, c.want)
		}
	}
}

func TestEqualLinesCountWithinAFile(t *testing.T) {
	for _, role := range []string{"group", "none"} {
		s := salesSchema(t, role, 99)
		keyOf := func(seen EqualLines, text string) Key {
			b := Batch{Schema: s, Table: s, Rows: []schemas.Row{sale(s, text)},
				Entries: []Entry{{}}}
			b.SetKeys(seen, 0)
			return b.Entries[0].Key
		}
		const line = "60 1 1 10 1"
		file := EqualLines{}
		first := keyOf(file, line)
		if keyOf(file, line) == first || keyOf(EqualLines{}, line) != first ||
			keyOf(EqualLines{}, "60 2 1 10 1") == first {
			t.Errorf("%s: only a line of another file is a repeat", role)
		}
	}
}
