package readers_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// All CSV dialects give the same rows.
func TestCSVForms(t *testing.T) {
	s := datatest.Visits(t)
	plain := visitsHeader + "31,12.5,Tue,TRUE,a,FALSE\n,,,,b,true\n"
	want, _, err := datatest.ReadAll(s, plain)
	if err != nil || len(want) != 2 {
		t.Fatal(want, err)
	}
	with := func(separator string) string { return strings.ReplaceAll(plain, ",", separator) }
	for _, c := range []struct {
		name, text string
		csv        readers.CSV
	}{
		{"semicolons", with(";"), readers.CSV{}},
		{"tabs", with("\t"), readers.CSV{}},
		{"bars", with("|"), readers.CSV{}},
		{"semicolons, said so", with(";"), readers.CSV{Separator: ';'}},
		{"semicolons, mark, CRLF", "\ufeff" + strings.ReplaceAll(with(";"), "\n", "\r\n"),
			readers.CSV{}},
		{"decimal commas", strings.ReplaceAll(with(";"), "12.5", "12,5"),
			readers.CSV{DecimalComma: true}},
		{"decimal commas in quotes", strings.ReplaceAll(plain, "12.5", `"12,5"`),
			readers.CSV{DecimalComma: true}},
		{"gzip", string(datatest.Gzip(t, plain)), readers.CSV{}},
		{"gzip of two members", string(datatest.Gzip(t, plain[:50])) +
			string(datatest.Gzip(t, plain[50:])), readers.CSV{}},
		{"quoted header", `"age";"spent";"day";"member";"shop";"bought"` +
			with(";")[len(visitsHeader)-1:], readers.CSV{}},
		{"commas, said so", plain, readers.CSV{Separator: ','}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var rows []schemas.Row
			skipped, err := c.csv.Read(strings.NewReader(c.text), "v.csv", s,
				func(_ int, row schemas.Row) error {
					rows = append(rows, row)
					return nil
				})
			if err != nil || skipped.Rows != 0 || !slices.EqualFunc(rows, want, datatest.Equal) {
				t.Errorf("%v, %+v, %v; want %v", rows, skipped, err, want)
			}
		})
	}
}

func TestCodesWithADecimalCommaMatchTheirCategories(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"s","unit":"row","label":"paid","columns":[
		{"name":"size","kind":"category","categories":["3","4","5","5,0","6.0"]},
		{"name":"paid","kind":"boolean"}]}`)
	const text = "size;paid\n4,0;1\n5,0;0\n6,0;1\n3;0\n"
	var got []float64
	_, err := readers.CSV{DecimalComma: true}.Read(strings.NewReader(text), "v.csv", s,
		func(_ int, row schemas.Row) error {
			got = append(got, row[0])
			return nil
		})
	if want := []float64{1, 3, 4, 0}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestCSVFormsRefused(t *testing.T) {
	s, good := datatest.Visits(t), "31,12.5,Tue,TRUE,a,FALSE\n"
	whole := datatest.Gzip(t, visitsHeader+strings.Repeat(good, 1000))
	flipped := bytes.Clone(whole)
	flipped[len(flipped)-6] ^= 1 // corrupt the checksum
	for _, c := range []struct {
		name, text string
		csv        readers.CSV
		want       string
	}{
		{"decimal comma not asked for", visitsHeader + "31,\"12,5\",Tue,TRUE,a,FALSE\n", readers.CSV{},
			`v.csv:2: column spent: "12,5" is not a number; a decimal comma must be enabled explicitly`},
		{"point beside decimal commas", visitsHeader + good, readers.CSV{DecimalComma: true},
			`v.csv:2: column spent: "12.5" contains a point`},
		{"two commas in a number", visitsHeader + "31,\"1,2,5\",Tue,TRUE,a,FALSE\n",
			readers.CSV{DecimalComma: true}, "v.csv:2: column spent"},
		{"another separator than said", strings.ReplaceAll(visitsHeader+good, ",", ";"),
			readers.CSV{Separator: ','}, `v.csv:1: column "age;spent;`},
		{"a separator that is none", visitsHeader, readers.CSV{Separator: 'x'},
			`read v.csv: separator is 'x'`},
		{"gzip cut", string(whole[:len(whole)-20]), readers.CSV{}, "read v.csv: unexpected EOF"},
		{"gzip damaged", string(flipped), readers.CSV{}, "read v.csv: gzip: invalid checksum"},
		{"not gzip after all", "\x1f\x8bage", readers.CSV{}, "read v.csv: "},
		{"field count", visitsHeader + "31,12.5\n", readers.CSV{},
			"v.csv:2: wrong number of fields: got 2, expected 6"},
		{"text after a quote", visitsHeader + `31,"1"2.5,Tue,TRUE,a,FALSE`, readers.CSV{},
			`v.csv:2: extraneous or missing " in quoted-field, at byte 6`},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := c.csv.Read(strings.NewReader(c.text), "v.csv", s,
				func(int, schemas.Row) error { return nil })
			if err == nil || !strings.HasPrefix(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}

// Bad rows can be skipped. They are counted and the first five are reported. Reading fails as soon
// as the limit is exceeded.
func TestSkipBad(t *testing.T) {
	s, good := datatest.Visits(t), "31,12.5,Tue,TRUE,a,FALSE\n"
	bad := []string{"old,1,Tue,1,a,0\n", "1,1,Tue\n", "1,1,Sun,1,a,0\n", "1,1,\"T\"ue,1,a,0\n",
		"1,1,Tue,1,a,\n", "1,1,Tue,1,,0\n", "99,1,Tue,1,a,0\n"}
	text := visitsHeader
	for _, row := range bad {
		text += row + good
	}
	read := func(limit int) (int, validate.Skipped, error) {
		n := 0
		skipped, err := readers.CSV{SkipBad: limit}.Read(strings.NewReader(text), "v.csv", s,
			func(int, schemas.Row) error { n++; return nil })
		return n, skipped, err
	}
	n, skipped, err := read(7)
	if err != nil || n != 7 || skipped.Rows != 7 || len(skipped.First) != 5 {
		t.Fatalf("%d rows, %+v, %v", n, skipped, err)
	}
	for i, want := range []string{"v.csv:2: column age",
		"v.csv:4: wrong number of fields: got 3, expected 6",
		"v.csv:6: column day", `v.csv:8: extraneous`, "v.csv:10: column bought: the label is missing"} {
		if !strings.HasPrefix(skipped.First[i], want) {
			t.Errorf("bad row %d: %s, want %s", i+1, skipped.First[i], want)
		}
	}
	if _, _, err := read(6); err == nil || !strings.HasPrefix(err.Error(), "v.csv:14: column age") ||
		!strings.Contains(err.Error(), "more than 6 rows are bad") {
		t.Errorf("seven bad rows of six: %v", err)
	}
	if _, _, err := read(0); err == nil || strings.Contains(err.Error(), "more than") {
		t.Errorf("without leave: %v", err)
	}
	full := errors.New("store is full")
	_, err = readers.CSV{SkipBad: 9}.Read(strings.NewReader(text), "v.csv", s,
		func(int, schemas.Row) error { return full })
	if !errors.Is(err, full) {
		t.Errorf("an error of the callback is taken for a bad row: %v", err)
	}
}

// A quote that is never closed would hide all rows after it. So such a row is never skipped, and
// the rest of the file is never read into memory as one value.
func TestOpenQuoteIsNotSkipped(t *testing.T) {
	s, good := datatest.Visits(t), "31,12.5,Tue,TRUE,a,FALSE\n"
	skip := readers.CSV{SkipBad: 1000}
	read := func(r io.Reader) error {
		_, err := skip.Read(r, "v.csv", s, func(int, schemas.Row) error { return nil })
		return err
	}
	small := visitsHeader + good + "1,1,\"Tue,1,a,0\n" + strings.Repeat(good, 5)
	if err := read(strings.NewReader(small)); err == nil ||
		!strings.HasPrefix(err.Error(), "v.csv:3: extraneous or missing") ||
		!strings.Contains(err.Error(), "continues to line") {
		t.Errorf("error %v", err)
	}
	counted := &countingReader{r: io.MultiReader(strings.NewReader(visitsHeader+good+"1,1,\""),
		&endless{good})}
	if err := read(counted); err == nil ||
		!strings.HasPrefix(err.Error(), "v.csv:3: a row is longer than 1048576 bytes") {
		t.Errorf("error %v", err)
	}
	if counted.n > 2<<20 {
		t.Errorf("%d bytes were read before it was noticed", counted.n)
	}
	if err := read(&endless{"column,"}); err == nil ||
		!strings.HasPrefix(err.Error(), "v.csv:1: a row is longer than 1048576 bytes") ||
		!strings.Contains(err.Error(), "too many columns") {
		t.Errorf("error %v", err)
	}
	if err := read(io.MultiReader(strings.NewReader("age"), &endless{"x"})); err == nil ||
		!strings.HasPrefix(err.Error(), "v.csv:1: a row is longer than") {
		t.Errorf("a header without end: %v", err)
	}
}

type endless struct{ text string }

func (e *endless) Read(b []byte) (int, error) {
	n := 0
	for n < len(b) {
		n += copy(b[n:], e.text)
	}
	return n, nil
}

type countingReader struct {
	r io.Reader
	n int
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += n
	return n, err
}

// FuzzCSV checks that all rows that can be read fit the schema, with any format options, and that
// skipped rows are counted.
func FuzzCSV(f *testing.F) {
	f.Add([]byte(visitsHeader+"31,12.5,Tue,TRUE,a,FALSE\n,,,,b,true\n"), byte(0), true, 3)
	f.Add([]byte(strings.ReplaceAll(visitsHeader+"31,12.5,Tue,TRUE,a,FALSE\n", ",", ";")), byte(0),
		false, 0)
	f.Add(datatest.Gzip(f, visitsHeader+"31,\"12,5\",Tue,TRUE,a,FALSE\nx\n"), byte(1), true, 1)
	s := datatest.Visits(f)
	f.Fuzz(func(t *testing.T, text []byte, separator byte, comma bool, limit int) {
		c := readers.CSV{DecimalComma: comma, SkipBad: limit}
		separators := []rune{',', ';', '\t', '|'}
		if k := int(separator) % (len(separators) + 1); k > 0 {
			c.Separator = separators[k-1]
		}
		skipped, err := c.Read(bytes.NewReader(text), "f", s,
			func(line int, row schemas.Row) error {
				if line < 2 {
					return fmt.Errorf("line %d", line)
				}
				return schemas.CheckRow(s, row)
			})
		if skipped.Rows > max(limit, 0) || len(skipped.First) > min(skipped.Rows, 5) {
			t.Fatalf("%+v with a limit of %d", skipped, limit)
		}
		if err != nil && !strings.HasPrefix(err.Error(), "f:") &&
			!strings.HasPrefix(err.Error(), "read f:") {
			t.Fatalf("error without file: %v", err)
		}
	})
}
