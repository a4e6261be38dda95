package readers_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// TestGatherByHand checks that user 7's purchases are ordered by time rather than by file position,
// that items that were not bought appear in no history, and that events with the same time keep the
// file's order.
func TestGatherByHand(t *testing.T) {
	s := datatest.SchemaOf(t, datatest.EventsJSON)
	text := `user,item,at,shop,bought
7,13,300,1,yes
7,11,100,1,yes
7,12,200,,yes
8,80,200,1,no
7,,250,2,yes
7,14,400,1,no
8,81,400,1,yes
7,15,2026-03-04T05:06:07Z,1,yes
`
	nan := math.NaN()
	moment := float64(1772600767)
	want := []schemas.Row{ // user, item, user's history (3), time, shop, shop's history (2), bought
		{7, 11, 0, 0, 0, 100, 1, 0, 0, 1},
		{7, 12, 0, 0, 11, 200, nan, 0, 0, 1},
		{8, 80, 0, 0, 0, 200, 1, 0, 11, 0},
		{7, nan, 0, 11, 12, 250, 2, 0, 0, 1},
		{7, 13, 0, 11, 12, 300, 1, 0, 11, 1},
		{7, 14, 11, 12, 13, 400, 1, 11, 13, 0},
		{8, 81, 0, 0, 0, 400, 1, 11, 13, 1},
		{7, 15, 11, 12, 13, moment, 1, 13, 81, 1},
	}
	rows, lines, err := datatest.ReadAll(s, text)
	if err != nil || !slices.EqualFunc(rows, want, datatest.Equal) {
		t.Fatalf("%v, %v;\nwant %v", rows, err, want)
	}
	if wantLines := []int{3, 4, 5, 6, 2, 7, 8, 9}; !slices.Equal(lines, wantLines) {
		t.Errorf("lines %v, want %v", lines, wantLines)
	}
	for _, row := range rows {
		b, err := s.EncodeRow(row)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := s.DecodeRow(b); err != nil || !datatest.Equal(again, row) {
			t.Errorf("%v became %v, %v", row, again, err)
		}
	}
}

// TestGatherAgainstNaive compares with a naive implementation that searches all earlier rows for
// every row.
func TestGatherAgainstNaive(t *testing.T) {
	s := datatest.SchemaOf(t, strings.Replace(datatest.EventsJSON,
		`{"name":"at","kind":"time"},`, "", 1))
	rng := rand.New(rand.NewPCG(8, 1))
	text := "user,item,shop,bought\n"
	for range 400 {
		text += fmt.Sprintf("%d,%d,%d,%t\n", rng.IntN(6), 1+rng.IntN(99), 1+rng.IntN(2), rng.IntN(3) > 0)
	}
	rows, _, err := datatest.ReadAll(s, text)
	if err != nil || len(rows) != 400 {
		t.Fatal(len(rows), err)
	}
	for n, row := range rows {
		for _, c := range []struct{ by, at, length int }{{0, 2, 3}, {5, 6, 2}} {
			want := make([]float64, c.length)
			for at, i := c.length-1, n-1; i >= 0 && at >= 0; i-- {
				if rows[i][c.by] == row[c.by] && rows[i][8] == 1 {
					want[at] = rows[i][1]
					at--
				}
			}
			if got := row[c.at : c.at+c.length]; !slices.Equal(got, want) {
				t.Fatalf("row %d: history %v, want %v", n, got, want)
			}
		}
	}
}

func TestSequenceSchemaRefuses(t *testing.T) {
	with := func(old, text string) string {
		t.Helper()
		if !strings.Contains(datatest.EventsJSON, old) {
			t.Fatalf("%s is not in the schema", old)
		}
		return strings.Replace(datatest.EventsJSON, old, text, 1)
	}
	column := func(c string) string {
		return `{"name":"n","unit":"u","label":"y","columns":[` + c + `,{"name":"y","kind":"boolean"}]}`
	}
	for name, c := range map[string]struct{ json, want string }{
		"of nothing": {with(`"of":"item"`, `"of":"z"`),
			`column history: of is "z"; expected the name of an id column`},
		"of a boolean": {with(`"of":"item"`, `"of":"bought"`),
			`of is "bought"; expected the name of an id column`},
		"by nothing": {with(`,"by":"user"`, ``), `by is missing`},
		"by itself": {with(`"by":"user"`, `"by":"item"`),
			`by is "item"; expected the name of an id column other than`},
		"of ids from 0": {with(`"of":"item"`, `"of":"user"`),
			`by is "user"; expected the name of an id column other than`},
		"of 0, by another": {with(`"of":"item","by":"user"`, `"of":"user","by":"item"`),
			`source column "user" has ids from 0 to 50`},
		"of too many ids": {with(`"length":3,"max":99`, `"length":3,"max":98`),
			`source column "item" has ids from 1 to 99`},
		"gathered, required": {with(`"of":"item","by":"user"`,
			`"of":"item","by":"user","required":true`), "cannot be required"},
		"two times": {with(`{"name":"at","kind":"time"}`,
			`{"name":"at","kind":"time"},{"name":"then","kind":"time"}`), "2 time columns"},
		"id without end": {with(`"name":"user","kind":"id","max":50`,
			`"name":"user","kind":"id","max":16777216`), "integers from 0 to 16777215"},
		"id of halves": {with(`"max":50`, `"max":50.5`), "integers from 0"},
		"missing id": {with(`"max":50,"required":true`, `"max":50`),
			"must have min ≥ 1 or set required: true"},
		"sequence of nothing": {column(`{"name":"x","kind":"sequence","length":3}`),
			"max is 0; expected an integer from 1"},
		"no length": {column(`{"name":"x","kind":"sequence","max":3}`),
			"length is 0; expected 1 to 4096"},
		"text of no length": {column(`{"name":"x","kind":"text","buckets":3,"words":1}`),
			`length is 0; expected 1 to 4096; a typical text column is {name: "x", kind: text, length: ` +
				`64, buckets:`},
		"text too long": {column(`{"name":"x","kind":"text","buckets":3,"words":1,"length":4097}`),
			"length is 4097"},
		"text of no buckets": {column(`{"name":"x","kind":"text","words":1,"length":4}`),
			"buckets is 0; expected 2 to"},
		"text of nothing": {column(`{"name":"x","kind":"text","buckets":3,"length":4}`),
			"words and characters are both 0"},
		"buckets of an id": {column(`{"name":"x","kind":"id","min":1,"max":3,"buckets":3}`),
			"kind id cannot set buckets"},
		"length of a number": {column(`{"name":"x","kind":"numeric","max":3,"length":3}`),
			"kind numeric cannot set length"},
		"only a time": {column(`{"name":"x","kind":"time"}`), "0 features; expected 1 to"},
		"too many": {column(strings.Repeat(`{"name":"w","kind":"sequence","length":4096,"max":3},`,
			17) + `{"name":"v","kind":"boolean"}`), "name \"w\" is empty, has leading or trailing spaces, " +
			"or is not unique"},
		"label a text": {strings.Replace(datatest.NoteJSON, `"label":"next"`, `"label":"text"`, 1),
			"label text is a text, so it needs keep: true"},
	} {
		if _, err := schemas.ParseSchema([]byte(c.json)); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if s := datatest.SchemaOf(t, datatest.EventsJSON); s.Features() != 1+1+3+1+2 ||
		s.Values() != 10 || s.CheckBinary() == nil {
		t.Errorf("%d features, %d values, %v", s.Features(), s.Values(), s.CheckBinary())
	}
	if s := datatest.SchemaOf(t, datatest.NoteJSON); !strings.Contains(s.CheckBinary().Error(),
		"column past holds ids") {
		t.Error(s.CheckBinary())
	}
	if err := datatest.Visits(t).CheckBinary(); err != nil {
		t.Error(err)
	}
}

func TestReadSequences(t *testing.T) {
	s := datatest.SchemaOf(t, datatest.NoteJSON)
	rows, _, err := datatest.ReadAll(s, "past,text,next\n1 2,,3\n\"9  8 7 6 5\",\" \",1\n")
	if want := []schemas.Row{{0, 0, 1, 2, 0, 0, 0, 3}, {8, 7, 6, 5, 0, 0, 0, 1}}; err != nil ||
		!slices.EqualFunc(rows, want, datatest.Equal) {
		t.Errorf("%v, %v; want %v", rows, err, want)
	}
	for line, want := range map[string]string{
		"1 x,,3":    `n.csv:2: column past: id 2: "x" is not a number`,
		"1 2 10,,3": "n.csv:2: column past: id 3: 10 is not an integer from 1 to 9",
		"0,,3":      "id 1: 0 is not an integer from 1 to 9",
		"1.5,,3":    "id 1: 1.5 is not",
		"NaN 1,,3":  "id 1: NaN is not",
		",,3":       "n.csv:2: column past: the value is missing",
		"1,,":       "column next: the label is missing",
		"1,,10":     "column next: 10 is outside [1, 9]",
		"1,,2.5":    "column next: 2.5 is not an integer",
		"1,a\xff,2": "column text: the text is not UTF-8",
	} {
		err := readers.ReadCSV(strings.NewReader("past,text,next\n"+line+"\n"), "n.csv", s,
			func(int, schemas.Row) error { return nil })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	events := datatest.SchemaOf(t, datatest.EventsJSON)
	if _, _, err := datatest.ReadAll(events, "user,item,at,shop,bought,history\n"); err == nil ||
		!strings.Contains(err.Error(), `"history" is derived from column "item"`) {
		t.Error(err)
	}
	if _, _, err := datatest.ReadAll(events,
		"user,item,at,shop,bought\n1,2,today,1,yes\n"); err == nil || !strings.Contains(err.Error(),
		`column at: "today" is neither a number nor a time`) {
		t.Error(err)
	}
}

// TestGatherSkipsBadRows checks that a skipped row is in no history, and that errors name the right
// line.
func TestGatherSkipsBadRows(t *testing.T) {
	s := datatest.SchemaOf(t, datatest.EventsJSON)
	var rows []schemas.Row
	skipped, err := readers.CSV{SkipBad: 1}.Read(strings.NewReader("user,item,at,shop,bought\n1,5,1,,yes\n1,100,2,,yes\n1,6,3,,yes\n"), "v.csv", s, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	})
	if err != nil || skipped.Rows != 1 || len(rows) != 2 || rows[1][4] != 5 || rows[1][3] != 0 {
		t.Errorf("%v, %+v, %v", rows, skipped, err)
	}
	err = readers.ReadCSV(strings.NewReader("user,item,at,shop,bought\n1,5,2,,yes\n1,7,1,,yes\n"),
		"v.csv", s, func(line int, _ schemas.Row) error {
			if line == 2 {
				return fmt.Errorf("full")
			}
			return nil
		})
	if err == nil || err.Error() != "v.csv:2: full" {
		t.Error(err)
	}
}

// TestStatisticsOfIDs checks that there are no sums for ids, texts and sequences, because a model
// gets them unscaled.
func TestStatisticsOfIDs(t *testing.T) {
	s := datatest.SchemaOf(t, strings.Replace(datatest.NoteJSON, `{"name":"next"`,
		`{"name":"age","kind":"numeric","max":4},{"name":"when","kind":"time"},{"name":"next"`, 1))
	rows := []schemas.Row{{0, 0, 1, 2, 900, 0, 0, 4, 12345, 3},
		{9, 8, 7, 6, 1, 2, 3, 0, math.NaN(), 1}}
	sums := schemas.Collect(s, rows)
	if want := []int64{2, 1, schemas.StatGrid, schemas.StatGrid, 2}; !slices.Equal(sums, want) ||
		s.StatLen() != len(want) {
		t.Fatalf("sums %v, want %v", sums, want)
	}
	st, err := schemas.NewStatistics(s, sums)
	if err != nil {
		t.Fatal(err)
	}
	x, y := st.Matrix(rows)
	if want := []float32{0, 0, 1, 2, 900, 0, 0, 1, 9, 8, 7, 6, 1, 2, 3, -1}; !slices.Equal(x, want) ||
		!slices.Equal(y, []float32{3, 1}) {
		t.Errorf("%v, %v; want %v", x, y, want)
	}
	again, err := schemas.DecodeStatistics(s, st.Encode())
	if err != nil || !bytes.Equal(again.Encode(), st.Encode()) {
		t.Error(err)
	}
	drawn := st.Synthetic(200, 1)
	for i, v := range drawn {
		top := []float32{9, 9, 9, 9, 1000, 1000, 1000, 9}[i%8]
		if whole := v == float32(int(v)); i%8 < 7 && (!whole || v < 1 || v > top) {
			t.Fatalf("value %d is %v", i, v)
		}
	}
	if _, err := schemas.NewStatistics(s, []int64{2, 1, schemas.StatGrid, schemas.StatGrid,
		0}); err == nil {
		t.Error("statistics of no rows are taken")
	}
}

func TestRowOfIDsRefused(t *testing.T) {
	s := datatest.SchemaOf(t, datatest.NoteJSON)
	for name, c := range map[string]struct {
		row  schemas.Row
		want string
	}{
		"fine":    {schemas.Row{0, 0, 1, 2, 5, 5, 0, 3}, ""},
		"full":    {schemas.Row{1, 2, 3, 4, 5, 6, 7, 3}, ""},
		"no text": {schemas.Row{0, 0, 0, 2, 0, 0, 0, 3}, ""},
		"short":   {schemas.Row{0, 0, 1, 2, 5, 5, 0}, "; expected "},
		"gap": {schemas.Row{0, 1, 0, 2, 5, 5, 0, 3},
			"column past: the list of ids has padding (0) in the wrong place"},
		"behind": {schemas.Row{0, 0, 2, 0, 5, 5, 0, 3},
			"column past: the list of ids has padding (0) in the wrong place"},
		"text later": {schemas.Row{0, 0, 0, 2, 0, 5, 0, 3},
			"column text: the list of ids has padding (0) in the wrong place"},
		"no sequence": {schemas.Row{0, 0, 0, 0, 5, 5, 0, 3}, "column past: the value is missing"},
		"id beyond": {schemas.Row{0, 0, 0, 10, 5, 5, 0, 3},
			"column past: 10 is not an id from 1 to 9"},
		"bucket beyond": {schemas.Row{0, 0, 0, 1, 1001, 5, 0, 3},
			"column text: 1001 is not an id from 1 to 1000"},
		"half":     {schemas.Row{0, 0, 0, 1, .5, 5, 0, 3}, "column text: 0.5"},
		"negative": {schemas.Row{0, 0, 0, -1, 5, 5, 0, 3}, "column past: -1"},
		"NaN":      {schemas.Row{0, 0, 0, math.NaN(), 5, 5, 0, 3}, "column past: NaN"},
		"a second zero": {schemas.Row{math.Copysign(0, -1), 0, 0, 1, 5, 5, 0, 3},
			"column past: -0"},
		"label half": {schemas.Row{0, 0, 0, 1, 5, 5, 0, 2.5},
			"column next: 2.5 is not an integer"},
		"label out of room": {schemas.Row{0, 0, 0, 1, 5, 5, 0, 10},
			"column next: 10 is outside [1, 9]"},
	} {
		_, err := s.EncodeRow(c.row)
		_, again := s.DecodeRow(datatest.RowBytes(c.row...))
		for _, err := range []error{err, again} {
			if c.want == "" && err != nil || c.want != "" &&
				(err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%s: %v, want %q", name, err, c.want)
			}
		}
	}
	other := math.Float64frombits(math.Float64bits(math.NaN()) ^ 1<<63)
	if _, err := datatest.SchemaOf(t, datatest.EventsJSON).DecodeRow(datatest.RowBytes(1,
		2, 0, 0, 0, 5, other, 0, 0, 1)); err == nil || !strings.Contains(err.Error(),
		"column shop: invalid encoding of a missing value") {
		t.Error(err)
	}
}

func TestInputsOfIDs(t *testing.T) {
	s := datatest.SchemaOf(t, datatest.NoteJSON)
	id := make([]float32, 1)
	schemas.Tokeniser{Buckets: 1000, Words: 1, Seed: 3}.IDs("hello", id)
	hello := float64(id[0])
	for name, c := range map[string]struct {
		past, text any
		row        schemas.Row
		want       string
	}{
		"list and text": {[]any{3.0, 4.0}, "Hello?",
			schemas.Row{0, 0, 3, 4, hello, 0, 0, 0}, ""},
		"text and null":   {"5 6", nil, schemas.Row{0, 0, 5, 6, 0, 0, 0, 0}, ""},
		"null":            {nil, "x", nil, "input past: the value is missing"},
		"empty list":      {[]any{}, "x", nil, "input past: the value is missing"},
		"a number":        {4.0, "x", nil, "a number is not valid for a column of kind sequence"},
		"a list of texts": {[]any{"a"}, "x", nil, "id 1 is not a number"},
		"number for a text": {"4", 4.0, nil, "input text: a number is not valid for a column of " +
			"kind text"},
		"list for a text": {"4", []any{1.0}, nil,
			"input text: a list is not valid for a column of kind text"},
		"boolean": {true, "x", nil, "a boolean is not valid for a column of kind sequence"},
	} {
		rows, err := s.RowsFromInputs(1, func(yield func(string, []any) bool) {
			_ = yield("past", []any{c.past}) && yield("text", []any{c.text})
		})
		if c.want == "" && (err != nil || !datatest.Equal(rows[0],
			append(c.row[:7:7], math.NaN())) && !datatest.Equal(rows[0], c.row)) {
			t.Errorf("%s: %v, %v; want %v", name, rows, err, c.row)
		}
		if c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	row, err := s.WithLabel(schemas.Row{0, 0, 5, 6, 0, 0, 0, 0}, 4.0)
	if err != nil || !datatest.Equal(row, schemas.Row{0, 0, 5, 6, 0, 0, 0, 4}) ||
		row.Label(s) != 4 {
		t.Errorf("%v, %v", row, err)
	}
	if _, err := s.WithLabel(schemas.Row{0, 0, 5, 6, 0, 0, 0, 0}, 40.0); err == nil {
		t.Error("a label that is no id is taken")
	}
}

func TestSplitByClass(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"n","unit":"u","label":"y","columns":[{"name":"x","kind":"boolean"},{"name":"y","kind":"category","categories":["a","b","c"]}]}`)
	var rows []schemas.Row
	for i := range 300 {
		rows = append(rows, schemas.Row{0, float64(i % 3)})
	}
	p := datasets.Split(s, rows, 1)
	for _, part := range [][]schemas.Row{p.Train, p.Validation, p.Held} {
		var counts [3]int
		for _, r := range part {
			counts[int(r[1])]++
		}
		if counts[0] != counts[1] || counts[0] != counts[2] {
			t.Errorf("classes %v", counts)
		}
	}
	notes := datatest.SchemaOf(t, datatest.NoteJSON)
	p = datasets.Split(notes, []schemas.Row{{0, 0, 0, 1, 0, 0, 0, 1}, {0, 0, 0, 1, 0, 0, 0, 2},
		{0, 0, 0, 1, 0, 0, 0, 3}}, 1)
	if len(p.Train) != 2 || len(p.Held) != 1 {
		t.Errorf("parts of %d, %d, %d", len(p.Train), len(p.Validation), len(p.Held))
	}
}

// FuzzGather checks that for any file each event appears once, in time order, with the most recent
// matching ids as its history.
func FuzzGather(f *testing.F) {
	f.Add("user,at,item,bought\n1,3,2,true\n1,1,4,true\n1,2,3,false\n", false)
	f.Add("bought,item,user,at\ntrue,,1,2026-03-04T05:06:07Z\ntrue,5,,\ntrue,5,1,1e300\n", false)
	f.Add(`{"user":1,"at":2,"item":4,"bought":true}`+"\n"+`{"user":1,"at":null,"item":4,"bought":true}`, true)
	s := datatest.SchemaOf(f, `{"name":"events","unit":"event","label":"bought","columns":[
		{"name":"user","kind":"id","min":1,"max":3},{"name":"at","kind":"time"},{"name":"item","kind":"id","min":1,"max":9},
		{"name":"seen","kind":"sequence","length":2,"max":9,"of":"item","by":"user"},{"name":"bought","kind":"boolean"}]}`)
	f.Fuzz(func(t *testing.T, body string, lines bool) {
		format := readers.FormatCSV
		if lines {
			format = readers.FormatJSONL
		}
		at, past, seen := math.Inf(-1), map[float64][]float64{}, map[int]bool{}
		_, _ = format.Read(strings.NewReader(body), "f", s, readers.CSV{SkipBad: 2},
			func(line int, row schemas.Row) error {
				if err := schemas.CheckRow(s, row); err != nil || seen[line] {
					t.Fatalf("line %d: %v: %v", line, row, err)
				}
				seen[line] = true
				if row[1] < at {
					t.Fatalf("line %d: time %v comes after %v", line, row[1], at)
				}
				if !math.IsNaN(row[1]) {
					at = row[1]
				}
				want := past[row[0]]
				if row[3] != newest(want, 2) || row[4] != newest(want, 1) {
					t.Fatalf("line %d: history %v, want the end of %v", line, row[3:5], want)
				}
				if !math.IsNaN(row[0]) && !math.IsNaN(row[2]) && row[5] == 1 {
					past[row[0]] = append(want, row[2])
				}
				return nil
			})
	})
}

// newest returns the n-th newest id, or 0 if there are fewer.
func newest(ids []float64, n int) float64 {
	if len(ids) < n {
		return 0
	}
	return ids[len(ids)-n]
}

func FuzzDecodeRowOfIDs(f *testing.F) {
	s := datatest.SchemaOf(f, datatest.NoteJSON)
	f.Add(datatest.RowBytes(0, 0, 1, 2, 5, 5, 0, 3))
	f.Add(datatest.RowBytes(0, 1, 0, 2, 1001, 0, 5, math.NaN()))
	t0, err := schemas.NewStatistics(s, []int64{1})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := s.DecodeRow(b)
		if err != nil {
			return
		}
		if again, err := s.EncodeRow(r); err != nil || !bytes.Equal(again, b) {
			t.Fatalf("%x became %x, error %v", b, again, err)
		}
		for i, x := range inputsOf(t0.Matrix([]schemas.Row{r})) {
			if x < 0 || x > 1000 || x != float32(int(x)) {
				t.Fatalf("feature %d of %v is %v", i, r, x)
			}
		}
	})
}

// The row owner column groups histories. Files must contain it, but models do not read it and
// predictions do not need it.
func TestOwnerIsNoFeature(t *testing.T) {
	s, err :=
		schemas.ParseSchema([]byte(`{"name":"s","unit":"purchase","label":"item","columns":[` +
			`{"name":"customer","kind":"id","min":1,"max":9,"owner":true,"required":true},` +
			`{"name":"at","kind":"time","required":true},` +
			`{"name":"history","kind":"sequence","length":2,"max":5,"of":"item","by":"customer"},` +
			`{"name":"item","kind":"id","min":1,"max":5,"required":true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	var rows []schemas.Row
	read := func(csv string) error {
		return readers.ReadCSV(strings.NewReader(csv), "p.csv", s,
			func(_ int, row schemas.Row) error {
				rows = append(rows, row)
				return nil
			})
	}
	if err := read("customer,at,item\n7,2,4\n8,3,1\n7,1,5\n7,3,2\n"); err != nil {
		t.Fatal(err)
	}
	stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	x, y := stats.Matrix(rows)
	if !slices.Equal(x, []float32{0, 0, 0, 5, 0, 0, 5, 4}) || !slices.Equal(y, []float32{5, 4, 1, 2}) {
		t.Errorf("features %v of labels %v", x, y)
	}
	if got := s.Tables(); !slices.Equal(got, []int{6}) {
		t.Errorf("tables %v, want one for the history", got)
	}
	asked, err := s.RowsFromInputs(1,
		func(yield func(string, []any) bool) { yield("history", []any{"3 1"}) })
	if err != nil {
		t.Fatal(err)
	}
	stats.Features(asked[0], x[:2])
	if !slices.Equal(x[:2], []float32{3, 1}) {
		t.Errorf("features %v of a request", x[:2])
	}
	for csv, want := range map[string]string{
		"customer,at,item\n,1,5\n":  "customer",
		"customer,at,item\n7,,5\n":  "at",
		"customer,at,item\n7,1,6\n": "item",
	} {
		if err := read(csv); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want an error about %s", csv, err, want)
		}
	}
}

func inputsOf(x, _ []float32) []float32 { return x }
