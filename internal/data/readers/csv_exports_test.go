package readers_test

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/unicode/norm"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

const salesSchema = `{"name":"sales","unit":"sale","label":"bought","columns":[{"name":"day","kind":"time"},
	{"name":"Straße","kind":"category","categories":["Köln","Zürich"]},{"name":"price","kind":"numeric","min":-10000,"max":2000000},
	{"name":"member","kind":"boolean"},{"name":"bought","kind":"boolean"}]}`

const sales = "day,Straße,price,member,bought\n2026-03-02T09:15:00Z,Köln,1249.5,true,false\n2026-03-04T00:00:00Z,Zürich,12,,true\n"

func encodedAs(t *testing.T, e interface{ String(string) (string, error) }, text string) string {
	t.Helper()
	out, err := e.String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// However a table was saved (by hand, by a database or by a spreadsheet), either the same rows are
// read, or the error names the cause and the option that fixes it.
func TestEverydayFiles(t *testing.T) {
	s := datatest.SchemaOf(t, salesSchema)
	want, _, err := datatest.ReadAll(s, sales)
	if err != nil || len(want) != 2 {
		t.Fatal(want, err)
	}
	swap := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(sales) }
	german := strings.NewReplacer(",", ";", "1249.5", "1249,5").Replace(sales)
	utf16 := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	bare := unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder()
	windows := charmap.Windows1252.NewEncoder()
	object := `{"day":"2026-03-02T09:15:00Z","Straße":"Köln","price":1249.5,"member":true,"bought":false}`
	other := `{"day":"2026-03-04","Straße":"Zürich","price":"12","member":null,"bought":1.0}`
	for name, c := range map[string]struct {
		text string
		how  readers.CSV
	}{
		"UTF-16 with a mark":       {encodedAs(t, utf16, sales), readers.CSV{}},
		"UTF-16 without one":       {encodedAs(t, bare, sales), readers.CSV{}},
		"UTF-16, said so":          {encodedAs(t, utf16, sales), readers.CSV{Encoding: "utf-16"}},
		"Windows, words are known": {encodedAs(t, windows, sales), readers.CSV{}},
		"Windows, said so": {encodedAs(t, windows, sales),
			readers.CSV{Encoding: "windows-1252"}},
		"accents apart": {norm.NFD.String(sales), readers.CSV{}},
		"Macintosh":     {swap("\n", "\r"), readers.CSV{}},
		"sep=": {"sep=;\r\n" + strings.ReplaceAll(sales, ",", ";"),
			readers.CSV{}},
		"a title":              {"Sales of March\n\n" + sales, readers.CSV{}},
		"a title in its cells": {"Sales of March,,,,\n,,,,\n" + sales, readers.CSV{}},
		"rows of separators":   {sales + ",,,,\n,,,,\n", readers.CSV{}},
		"empty lines": {swap("\n2026-03-04", "\n\n  \n2026-03-04") + "\n\n",
			readers.CSV{}},
		"an empty last column": {swap("\n", ",\n"), readers.CSV{}},
		"numbers of rows, as pandas": {swap("day", ",day", "\n2026-03-02", "\n0,2026-03-02",
			"\n2026-03-04", "\n1,2026-03-04"), readers.CSV{}},
		"dates of SQL": {swap("T09:15:00Z", " 09:15:00", "T00:00:00Z", ""), readers.CSV{}},
		"dates with a zone": {swap("T09:15:00Z", "T10:15:00+0100", "T00:00:00Z",
			" 01:00:00.000 +01:00"), readers.CSV{}},
		"dates without seconds": {swap("T09:15:00Z", " 09:15", "T00:00:00Z", " 00:00 UTC"),
			readers.CSV{}},
		"day first": {swap("2026-03-02T09:15:00Z", "02.03.2026 09:15",
			"2026-03-04T00:00:00Z", "4/3/2026"), readers.CSV{Dates: schemas.DatesDayFirst}},
		"month first": {swap("2026-03-02T09:15:00Z", "03/02/2026 09:15",
			"2026-03-04T00:00:00Z", "3/4/2026"), readers.CSV{Dates: schemas.DatesMonthFirst}},
		"thousands and a comma":  {german[:len(german)-1] + "\n", readers.CSV{DecimalComma: true}},
		"decimal comma, said so": {german, readers.CSV{Numbers: dialects.NumbersComma}},
		"thousands by comma":     {swap("1249.5", `"1,249.50"`), readers.CSV{}},
		"thousands by point": {strings.NewReplacer(",", ";", "1249.5", "1.249,50").Replace(sales),
			readers.CSV{}},
		"thousands by a thin blank": {swap("1249.5", "1\u202f249.5"), readers.CSV{}},
		"thousands, Swiss":          {swap("1249.5", "1'249.5"), readers.CSV{}},
		"Y and N":                   {swap("true", "Y", "false", "N"), readers.CSV{}},
		"T and F":                   {swap("true", "T", "false", "F"), readers.CSV{}},
		"booleans of pandas":        {swap("true", "1.0", "false", "0.0"), readers.CSV{}},
		"booleans of Excel":         {swap("true", "WAHR", "false", "FALSCH"), readers.CSV{}},
		"NA of R":                   {swap("12,,", "12,NA,"), readers.CSV{}},
		"NULL of databases":         {swap("12,,", "12,NULL,"), readers.CSV{}},
		`\N of MySQL`:               {swap("12,,", `12,\N,`), readers.CSV{}},
		"a word of one's own": {swap("12,,", "12,unknown,"),
			readers.CSV{Missing: "k. A., unknown"}},
		"a label of one's own": {swap("true,false", "true,nein", "12,,true", "12,,ja"),
			readers.CSV{Positive: "ja"}},
		"a label of numbers": {swap("true,false", "true,1", "12,,true", "12,,2"),
			readers.CSV{Positive: "2"}},
		"JSON lines": {object + "\n\n" + other + "\n\n", readers.CSV{}},
		"JSON, numbers for words": {strings.NewReplacer(`"bought":false`, `"bought":1`,
			`"bought":1.0`, `"bought":2`, "null", "-99").Replace(object + "\n" + other),
			readers.CSV{Positive: "2", Missing: "-99"}},
		"a JSON array": {"[\n  " + object + ",\n  " + other + "\n]\n", readers.CSV{}},
	} {
		t.Run(name, func(t *testing.T) {
			var got []schemas.Row
			skipped, err := readers.Format("").Read(strings.NewReader(c.text), "sales", s, c.how,
				func(_ int, r schemas.Row) error {
					got = append(got, r)
					return nil
				})
			if err != nil || skipped.Rows != 0 || len(got) != 2 ||
				!datatest.Equal(got[0], want[0]) || !datatest.Equal(got[1], want[1]) {
				t.Errorf("%v, %+v, %v; want %v", got, skipped, err, want)
			}
		})
	}
}

// An ambiguous file is rejected. The kind of error indicates which option resolves the ambiguity.
func TestAmbiguousEverydayFiles(t *testing.T) {
	s := datatest.SchemaOf(t, salesSchema)
	row := func(day, price, member, bought string) string {
		return "day;Straße;price;member;bought\n" + strings.Join([]string{day, "Köln", price, member,
			bought}, ";") + "\n"
	}
	for name, c := range map[string]struct {
		text string
		how  readers.CSV
		kind error
		want string
	}{
		"day or month": {row("03/04/2026", "1", "true", "true"), readers.CSV{}, schemas.ErrDates,
			`sales:2: column day: "03/04/2026" is a date in which the order of day and month is ambiguous`},
		"thousands or decimals, US": {row("1", "1,249", "true", "true"), readers.CSV{},
			validate.ErrThousands, `sales:2: column price: "1,249" could be 1249 or 1.249`},
		"thousands or decimals, German": {row("1", "1.249", "true", "true"), readers.CSV{},
			validate.ErrThousands,
			`sales: column price: all 1 numbers with a decimal separator have exactly three digits ` +
				`after it, as in "1.249"`},
		"decimal comma": {row("1", "12,5", "true", "true"), readers.CSV{}, validate.ErrDecimalComma,
			`"12,5" is not a number`},
		"another way than said": {row("1", "1.249,50", "true", "true"),
			readers.CSV{Numbers: dialects.NumbersGroupedByComma}, nil,
			"does not match the number format 1,249.5"},
		"a third answer": {row("1", "1", "true",
			"ja") + "1;Köln;1;true;nein\n1;Köln;1;true;jaa\n", readers.CSV{Positive: "ja"}, nil,
			`sales:4: column bought: "jaa" is neither "ja"`},
		"a missing word as a category": {strings.Replace(row("1", "1", "true", "true"), "Köln", "NA", 1),
			readers.CSV{}, validate.ErrMissingWord, `"NA" is not one of the column's 2 categories`},
		"another code page": {strings.Replace(row("1", "1", "true", "true"), "Köln",
			"K\x94ln", 1), readers.CSV{}, validate.ErrEncoding, "column Straße"},
		"a value without a name": {"day,,Straße,price,member,bought\n1,x,Köln,1,true,true\n",
			readers.CSV{}, nil, `sales:2: column 2 has the value "x" but no name in the header`},
		"no header": {"1,Köln,1,true,true\n", readers.CSV{}, validate.ErrUnknownColumn,
			"check that the file has a header"},
		"all unknown columns at once": {"day,a,Straße,b,price,member,bought\n", readers.CSV{},
			validate.ErrUnknownColumn, `sales:1: columns ["a", "b"] are not in schema sales`},
		"a workbook that is cut": {"PK\x03\x04\x14\x00", readers.CSV{}, nil,
			"sales: the file is damaged or incomplete"},
		"text after an array": {`[{"day":1,"bought":true}] {}`, readers.CSV{}, nil,
			"unexpected text after the end of the array"},
		"an array that is cut": {`[{"day":1,"bought":true}`, readers.CSV{}, nil,
			"the JSON array is truncated"},
		"a word that no option has": {sales, readers.CSV{Numbers: "1 249"}, nil,
			`numbers is "1 249"; expected one of 1249.5, 1249,5`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := readers.Format("").Read(strings.NewReader(c.text), "sales", s, c.how,
				func(int, schemas.Row) error { return nil })
			if err == nil || !strings.Contains(err.Error(), c.want) || c.kind != nil &&
				!errors.Is(err, c.kind) {
				t.Errorf("%v, want %q", err, c.want)
			}
		})
	}
}

// If the caller specifies a decimal comma but the file appears not to use one, the error reports
// the mismatch.
func TestAmbiguousDecimalComma(t *testing.T) {
	s := datatest.SchemaOf(t, salesSchema)
	read := func(price string) validate.Skipped {
		skipped, err := readers.CSV{DecimalComma: true}.Read(strings.NewReader("day;Straße;price;member;bought\n;;"+price+";;true\n;;1,249;;true\n"), "s", s,
			func(int, schemas.Row) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		return skipped
	}
	if got := read("12,500").SeparatorWarnings; len(got) != 1 ||
		!strings.HasPrefix(got[0], "column price: all 2 numbers") {
		t.Errorf("doubts %q", got)
	}
	if got := read("12,5").SeparatorWarnings; got != nil {
		t.Errorf("doubts %q", got)
	}
}

// Text ids are numbered by the schema's list or hashed, in the same way on every machine.
func TestIdsOfText(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"purchases","unit":"purchase","label":"item","columns":[{"name":"user","kind":"id","hashed":true,"min":1,"max":500},
		{"name":"item","kind":"id","categories":["i9","i168"],"min":1,"max":2,"required":true}]}`)
	rows, _, err := datatest.ReadAll(s, "user,item\nu247,i168\nu3,i9\nu247,i9\n")
	if err != nil || len(rows) != 3 || rows[0][0] != rows[2][0] || rows[0][0] == rows[1][0] ||
		rows[0][1] != 2 || rows[1][1] != 1 {
		t.Fatalf("%v, %v", rows, err)
	}
	if rows[0][0] != 112 {
		t.Errorf("u247 is %v now; rows of other machines have it as 112", rows[0][0])
	}
	if _, _, err := datatest.ReadAll(s, "user,item\nu247,i10\n"); err == nil ||
		!strings.Contains(err.Error(), `"i10" is not one of the column's 2 ids`) {
		t.Errorf("an id that is not listed: %v", err)
	}
	if _, err := schemas.ParseSchema([]byte(`{"name":"p","unit":"p","label":"item","columns":[{"name":"user","kind":"boolean"},{"name":"item","kind":"id","hashed":true,"min":1,"max":9}]}`)); err == nil {
		t.Error("a label is hashed")
	}
}

// A time provides its hour, weekday and month as features. They use wall-clock time, both in files
// and in predictions.
func TestPartsOfTimes(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"visits","unit":"visit","label":"bought","columns":[{"name":"at","kind":"time"},
		{"name":"month","kind":"category","of":"at","part":"month","categories":["1","2","3","4","5","6","7","8","9","10","11","12"]},
		{"name":"weekday","kind":"category","of":"at","part":"weekday","categories":["monday","tuesday","wednesday","thursday","friday","saturday","sunday"]},
		{"name":"hour","kind":"category","of":"at","part":"hour","categories":["0","1","2","3","4","5","6","7","8","9","10","11","12","13","14","15","16","17","18","19","20","21","22","23"]},
		{"name":"bought","kind":"boolean"}]}`)
	for text, want := range map[string][3]float64{
		"2026-03-01 23:30:00":       {2, 6, 23},
		"2026-03-02T00:30:00+02:00": {2, 0, 0},
		"1772407800":                {2, 6, 23},
	} {
		rows, _, err := datatest.ReadAll(s, "at,bought\n"+text+",yes\n")
		if err != nil || [3]float64(rows[0][1:4]) != want {
			t.Errorf("%s: %v, %v; want %v", text, rows, err, want)
		}
		asked, err := s.RowsFromInputs(1, maps.All(map[string][]any{"at": {text}}))
		if err != nil || [3]float64(asked[0][1:4]) != want {
			t.Errorf("%s, asked: %v, %v; want %v", text, asked, err, want)
		}
	}
	rows, _, err := datatest.ReadAll(s, "at,bought\n,yes\n")
	if err != nil || !math.IsNaN(rows[0][1]) || !math.IsNaN(rows[0][3]) {
		t.Errorf("without a time: %v, %v", rows, err)
	}
	if _, _, err := datatest.ReadAll(s, "at,hour,bought\n,3,yes\n"); err == nil {
		t.Error("the file has a column that is made of another")
	}
}

// A file of any kind can be converted to CSV that needs no options and has the same rows, with
// texts and ids unchanged.
func TestPlain(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"questions","unit":"question","label":"about","columns":[{"name":"text","kind":"text","length":4,"buckets":1000,"words":1},
		{"name":"user","kind":"id","hashed":true,"min":1,"max":500},{"name":"price","kind":"numeric","max":5000},{"name":"about","kind":"boolean"}]}`)
	read := func(f readers.Format, how readers.CSV, text string) (rows []schemas.Row) {
		if _, err := f.Read(strings.NewReader(text), "q", s, how,
			func(_ int, r schemas.Row) error { rows = append(rows, r); return nil }); err != nil {
			t.Fatal(err)
		}
		return rows
	}
	for name, c := range map[string]struct {
		text string
		how  readers.CSV
	}{
		"CSV": {"text;user;price;about\n\"wo; ist " +
			"\"\"es\"\"?\";u1;1.249,50;ja\nbad;u2;x;nein\nund was;u2;;nein\n",
			readers.CSV{Numbers: dialects.NumbersGroupedByPoint, Positive: "ja", SkipBad: 1}},
		"JSON": {`{"text":"wo; ist \"es\"?","user":"u1","price":1249.5,"about":true}` + "\n{}\n" +
			`{"text":"und was","user":"u2","about":0}`, readers.CSV{SkipBad: 1}},
	} {
		var out strings.Builder
		rows, skipped, err := readers.Format("").Plain(strings.NewReader(c.text), "q", s,
			c.how, &out)
		if err != nil || rows != 2 || skipped.Rows != 1 {
			t.Fatalf("%s: %d rows, %+v, %v", name, rows, skipped, err)
		}
		if want, got := read("", c.how, c.text), read(readers.FormatCSV, readers.CSV{},
			out.String()); !slices.EqualFunc(got, want, datatest.Equal) {
			t.Errorf("%s: %v of %q, want %v", name, got, out.String(), want)
		}
	}
}
