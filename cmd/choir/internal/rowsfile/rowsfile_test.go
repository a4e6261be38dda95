package rowsfile

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/unicode/norm"
)

const (
	teaShop = `{"name":"tea","unit":"sale","label":"bought","columns":[{"name":"product","kind":"text","length":6,"buckets":10000,"words":1,"characters":3},
		{"name":"day","kind":"time"},{"name":"price","kind":"numeric","max":5000},{"name":"rating","kind":"numeric","max":5},
		{"name":"source","kind":"category","categories":["Köln","web"]},{"name":"bought","kind":"boolean"}]}`
	teaSales = "product,day,price,rating,source,bought\nGrüner Tee,2026-03-14,1249.5,4.5,Köln,yes\nKanne,2026-03-02,12.25,,web,no\n"
)

// A table saved by hand, by a spreadsheet or by a database gives either the same rows or an error
// with the cause and a hint. With the flags from the hint, it gives the same rows too.
func TestRowsFromSpreadsheetsAndDatabases(t *testing.T) {
	schema, err := schemas.ParseSchema([]byte(teaShop))
	if err != nil {
		t.Fatal(err)
	}
	read := func(file string, flags Flags) (text string, err error) {
		format, how, err := flags.ReadOptions("")
		if err != nil {
			return "", err
		}
		_, err = format.Read(strings.NewReader(file), "tea", schema, how,
			func(_ int, row schemas.Row) error {
				text += fmt.Sprintln(row)
				return nil
			})
		return text, err
	}
	want, err := read(teaSales, Flags{})
	if err != nil || strings.Count(want, "\n") != 2 {
		t.Fatalf("%v: %s", err, want)
	}
	swap := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(teaSales) }
	as := func(e encoding.Encoding) string {
		text, err := e.NewEncoder().String(teaSales)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	quotes := func(text string) string {
		lines := strings.Split(strings.TrimSpace(text), "\n")
		for i, line := range lines {
			lines[i] = `"` + strings.ReplaceAll(line, ",", `","`) + `"`
		}
		return strings.Join(lines, "\r\n")
	}
	german := swap(",", ";", ".", ",")
	objects := []string{`{"product":"Grüner Tee","day":"2026-03-14","price":1249.5,"rating":4.5,"source":"Köln","bought":true}`,
		`{"product":"Kanne","day":"2026-03-02T00:00:00.000Z","price":12.25,"rating":null,"source":"web","bought":false}`}

	none := Flags{}
	for _, c := range []struct {
		way, file string
		cause     string // part of the error without flags; empty if there is none
		hint      string
		flags     Flags // the flags in the hint; none if no flag helps
	}{
		{"UTF-8", teaSales, "", "", none},
		{"UTF-8 with a mark", "\ufeff" + teaSales, "", "", none},
		{"UTF-16, little end first", as(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)), "", "",
			none},
		{"UTF-16, big end first", as(unicode.UTF16(unicode.BigEndian, unicode.UseBOM)), "", "", none},
		{"Windows-1252", as(charmap.Windows1252), "tea:2: column product: the text is not UTF-8",
			"--encoding windows-1252", Flags{Encoding: "windows-1252"}},
		{"semicolons and decimal commas", german, `tea:2: column price: "1249,5" is not a number`,
			"--numbers 1249,5", Flags{Numbers: "1249,5"}},
		{"tabs", swap(",", "\t"), "", "", none},
		{"pipes", swap(",", "|"), "", "", none},
		{"Excel's line sep=", "sep=;\r\n" + swap(",", ";"), "", "", none},
		{"a title above the header", "Sales of March\n\n" + teaSales, "", "", none},
		{"empty lines", swap("\n", "\n\n"), "", "", none},
		{"empty columns and rows behind the table", swap("\n", ",,\n") + ",,,,,,,\n,,,,,,,\n", "", "",
			none},
		{"ends of lines of Windows", swap("\n", "\r\n"), "", "", none},
		{"ends of lines of old Macintoshes", swap("\n", "\r"), "", "", none},
		{"everything in quotes", quotes(teaSales), "", "", none},
		{"NULL", swap(",,", ",NULL,"), "", "", none},
		{`\N of MySQL`, swap(",,", `,\N,`), "", "", none},
		{"NA of R", swap(",,", ",NA,"), "", "", none},
		{"Y and N", swap("yes", "Y", "no", "N"), "", "", none},
		{"T and F", swap("yes", "T", "no", "F"), "", "", none},
		{"1.0 and 0.0 of pandas", swap("yes", "1.0", "no", "0.0"), "", "", none},
		{"dates of SQL", swap("-14", "-14 00:00:00", "-02", "-02 00:00:00.000"), "", "", none},
		{"German dates", swap("2026-03-14", "14.03.2026", "2026-03-02", "02.03.2026"), "", "", none},
		{"American dates", swap("2026-03-14", "3/14/2026", "2026-03-02", "3/2/2026"), "", "", none},
		{"German dates with a short year", swap("2026-03-14", "14.03.26", "2026-03-02", "02.03.26"),
			`"14.03.26" is a date in which the order of day and month is ambiguous`, "--dates day-first",
			Flags{Dates: "day-first"}},
		{"commas between thousands", swap("1249.5", `"1,249.50"`), "", "", none},
		{"commas between thousands, without cents", swap("1249.5", `"1,249"`),
			`"1,249" could be 1249 or 1.249`, "--numbers 1,249.5", none},
		{"JSON lines", strings.Join(objects, "\n"), "", "", none},
		{"an array of JSON", "[\n" + strings.Join(objects, ",\n") + "\n]", "", "", none},
		{"gzip", zipOf(t, "", teaSales), "", "", none},
		{"accents apart", norm.NFD.String(teaSales), "", "", none},
		{"a workbook without sheets", zipOf(t, "xl/workbook.xml", "<workbook/>"),
			"tea: the file is damaged", "choir reads CSV", none},
		{"a zip file", zipOf(t, "tea.csv", teaSales), "is a zip archive", "choir reads CSV", none},
	} {
		got, err := read(c.file, none)
		if c.cause != "" {
			if err == nil || !strings.Contains(err.Error(), c.cause) ||
				!strings.Contains(Hint(err), c.hint) {
				t.Errorf("%s: %v, hint %q; want %q and %q", c.way, err, Hint(err), c.cause, c.hint)
			}
			if c.flags == none {
				continue
			}
			got, err = read(c.file, c.flags)
		}
		if err != nil || got != want {
			t.Errorf("%s: %v\n%swant\n%s", c.way, err, got, want)
		}
	}
}

// zipOf returns a zip archive that contains one file, or a gzip file if name is empty.
func zipOf(t *testing.T, name, text string) string {
	t.Helper()
	var out bytes.Buffer
	var w io.Writer
	var err error
	var done io.Closer
	if name == "" {
		z := gzip.NewWriter(&out)
		w, done = z, z
	} else {
		z := zip.NewWriter(&out)
		w, err = z.Create(name)
		done = z
	}
	if err == nil {
		_, err = io.WriteString(w, text)
	}
	if err := errors.Join(err, done.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}
