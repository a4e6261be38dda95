package readers_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

const linesJSON = `{"name":"lines","unit":"line","label":"cancelled","ignore":["vendor"],"columns":[
	{"name":"order","kind":"key","group":true},
	{"name":"total","kind":"numeric","max":100,"inherit":true},
	{"name":"qty","kind":"numeric","max":9},
	{"name":"cancelled","kind":"boolean","filled":true,"inherit":true}]}`

const linesHeader = "order,total,qty,cancelled,vendor\n"

// asJSONLines converts simple CSV to JSON Lines with null for an empty cell. A line with the wrong
// number of cells becomes invalid JSON.
func asJSONLines(csv string) string {
	lines := strings.Split(strings.TrimSpace(csv), "\n")
	names, out := strings.Split(lines[0], ","), "\n"
	for _, line := range lines[1:] {
		cells, object := strings.Split(line, ","), map[string]any{}
		if len(cells) != len(names) {
			out += "{\n"
			continue
		}
		for i, cell := range cells {
			object[names[i]] = cell
			if cell == "" {
				object[names[i]] = nil
			}
		}
		text, _ := json.Marshal(object)
		out += string(text) + "\n"
	}
	return out
}

// asWorkbook converts simple CSV to a workbook of text cells.
func asWorkbook(t *testing.T, csv string) string {
	rows := ""
	for line := range strings.SplitSeq(strings.TrimSpace(csv), "\n") {
		rows += "<row>"
		for cell := range strings.SplitSeq(line, ",") {
			rows += `<c t="inlineStr"><is><t>` + cell + "</t></is></c>"
		}
		rows += "</row>"
	}
	return string(datatest.Workbook(t, 0, rows, "", ""))
}

// readOrderLines returns the total, quantity and label of each row, and the number of bad rows.
func readOrderLines(t *testing.T, text string, how readers.CSV) (got string, bad int, err error) {
	skipped, err := readers.Format("").Read(strings.NewReader(text), "f",
		datatest.SchemaOf(t, linesJSON), how, func(_ int, row schemas.Row) error {
			got += fmt.Sprint(row[2:])
			return nil
		})
	return got, skipped.Rows, err
}

func TestInherit(t *testing.T) {
	vendorB := &parse.Filter{Column: "vendor", Values: []string{"b"}}
	for _, c := range []struct {
		name, lines, want string
		how               readers.CSV
		bad               int
	}{
		{name: "adjacent", lines: "A,10,1,today,a\nA,,2,,a\nB,20,3,,a\nB,,4,,a",
			want: "[10 1 1][10 2 1][20 3 0][20 4 0]"},
		{name: "interleaved", lines: "A,10,1,today,a\nB,20,3,,a\nA,NULL,2,NULL,a",
			want: "[10 1 1][20 3 0][10 2 1]"},
		{name: "only the first line counts", lines: "B,5,1,,a\nA,,1,,a\nA,11,2,,a\nA,,3,,a",
			want: "[5 1 0][NaN 1 0][11 2 0][NaN 3 0]"},
		{name: "zero on a later line", lines: "A,10,1,,a\nA,,2,0.00,a", want: "[10 1 0][10 2 0]"},
		{name: "no group", lines: ",10,1,today,a\n,,2,,a", want: "[10 1 1][NaN 2 0]"},
		{name: "filtered first line", lines: "A,10,1,today,a\nA,,2,,b", want: "[10 2 1]",
			how: readers.CSV{Filter: vendorB}},
		{name: "bad cell on the first line", lines: "A,10,x,today,a\nA,,2,,a", want: "[10 2 1]", bad: 1},
		{name: "bad inherited cell", lines: "A,x,1,today,a\nA,,2,,a", bad: 2},
		{name: "damaged first line", want: "[20 3 0][20 5 0]", bad: 3,
			lines: "A,10,1,today,a,b\nB,20,3,,a\nA,,2,,a\nA,,4,,a\nB,,5,,a"},
	} {
		csv := linesHeader + c.lines
		c.how.SkipBad = c.bad
		for format, text := range map[string]string{"csv": csv, "json": asJSONLines(csv),
			"xlsx": asWorkbook(t, csv)} {
			got, bad, err := readOrderLines(t, text, c.how)
			if got != c.want || bad != c.bad || err != nil {
				t.Errorf("%s, %s: got %s, %d bad, %v; want %s", c.name, format, got, bad, err, c.want)
			}
		}
	}
}

func TestInheritRejectsFilesThatWouldGiveWrongLabels(t *testing.T) {
	reversed := linesHeader + "A,,2,,a\nA,10,1,today,a\n"
	for text, want := range map[string]string{
		reversed:                                 "f:3: label cancelled is filled here, but empty on the first line",
		asJSONLines(reversed):                    "f:3: label cancelled is filled here, but empty on the first line",
		"total,qty,cancelled\n10,1,today\n,2,\n": `column "order" of schema lines is missing`,
	} {
		if _, _, err := readOrderLines(t, text, readers.CSV{SkipBad: 9}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v; want %s", text, err, want)
		}
	}
}

func TestInheritFromADistantLine(t *testing.T) {
	tier.Long.Require(t)
	// Long order numbers fill several generations of remembered groups quickly.
	order := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", 8000)) }
	const orders = 7000
	var text strings.Builder
	text.WriteString(linesHeader)
	for i := range orders {
		text.WriteString(order(i) + ",10,1,today,a\n")
	}
	for _, i := range []int{0, 2500, orders - 1500, orders} {
		text.WriteString(order(i) + ",,2,,b\n")
	}
	got, bad, err := readOrderLines(t, text.String(),
		readers.CSV{SkipBad: 2, Filter: &parse.Filter{Column: "vendor", Values: []string{"b"}}})
	if got != "[10 2 1][NaN 2 0]" || bad != 2 || err != nil {
		t.Errorf("got %s, %d bad, %v; want two rows and two bad ones", got, bad, err)
	}
}

func TestInheritInBatchPrediction(t *testing.T) {
	csv := linesHeader + "A,10,1,,a\nA,,2,,a"
	for text, cells := range map[string]string{csv: "A,,2,,a",
		asJSONLines(csv): `{"cancelled":null,"order":"A","qty":"2","total":null,"vendor":"a"}`} {
		var file readers.Scoring
		got := ""
		_, err := readers.Format("").ReadForScoring(strings.NewReader(text), "f",
			datatest.SchemaOf(t, linesJSON), readers.CSV{}, &file, func(_ int, row schemas.Row) error {
				got += fmt.Sprint(row[2:4])
				return nil
			})
		if last := strings.Join(file.Cells, ","); got != "[10 1][10 2]" || last != cells || err != nil {
			t.Errorf("got %s, the cells %s, %v", got, last, err)
		}
	}
}

func TestScoringWithoutTheGroupColumn(t *testing.T) {
	const csv = "total,qty,cancelled\n10,1,\n,2,"
	for _, text := range []string{csv, asJSONLines(csv)} {
		for asIs, want := range map[bool]string{false: "[10 1]", true: "[10 1][NaN 2]"} {
			got := ""
			skipped, err := readers.Format("").ReadForScoring(strings.NewReader(text), "f",
				datatest.SchemaOf(t, linesJSON), readers.CSV{AsIs: asIs}, &readers.Scoring{},
				func(_ int, row schemas.Row) error {
					got += fmt.Sprint(row[2:4])
					return nil
				})
			refused := strings.Contains(fmt.Sprint(skipped.First), "order, so the empty cell in total")
			if got != want || refused == asIs || err != nil {
				t.Errorf("as is %v: got %s, %+v, %v; want %s", asIs, got, skipped, err, want)
			}
		}
	}
}

func TestInheritedColumnSelectsRows(t *testing.T) {
	csv := linesHeader + "A,10,1,,a\nA,,2,,a\nB,20,3,,a"
	for _, text := range []string{csv, asJSONLines(csv)} {
		column := ""
		err := readers.Format("").Column(strings.NewReader(text), "f", datatest.SchemaOf(t, linesJSON),
			"total", func(_ int, text string) error {
				column += text + " "
				return nil
			})
		got, _, _ := readOrderLines(t, text,
			readers.CSV{Filter: &parse.Filter{Column: "total", Values: []string{"10"}}})
		if column != "10 10 20 " || got != "[10 1 0][10 2 0]" || err != nil {
			t.Errorf("got the column %q, the rows %s, %v", column, got, err)
		}
	}
}

func TestInheritedCategoriesAndOwners(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"lines","unit":"line","label":"y","columns":[
		{"name":"order","kind":"key","group":true},
		{"name":"who","kind":"id","min":1,"max":9,"owner":true},
		{"name":"region","kind":"category","categories":["EU","NA"],"inherit":true},
		{"name":"y","kind":"boolean"}]}`)
	for _, c := range []struct {
		name, lines, want string
		bad               int
	}{
		{"a marker inherits", "A,7,EU,1\nA,7,NULL,0", "[7 0][7 0]", 0},
		{"a marker is passed on", "A,7,NA,1\nA,7,,0", "[7 1][7 1]", 0},
		{"the owner inherits", "A,7,EU,1\nA,,,0", "[7 0][7 0]", 0},
		{"another owner", "A,7,EU,1\nA,8,,0\nA,7.0,,0", "[7 0][7 0]", 1},
		{"no owner on the first line", "A,,EU,1\nA,8,,0\nA,,,0", "[NaN 0][NaN 0]", 1},
		{"damaged first line", "B,6,EU,0\nA,7,EU,1,x\nA,7,,0", "[6 0]", 2},
	} {
		csv := "order,who,region,y\n" + c.lines
		for _, text := range []string{csv, asJSONLines(csv)} {
			got := ""
			skipped, err := readers.Format("").Read(strings.NewReader(text), "f", s,
				readers.CSV{SkipBad: c.bad}, func(_ int, row schemas.Row) error {
					got += fmt.Sprint(row[2:4])
					return nil
				})
			if got != c.want || skipped.Rows != c.bad || err != nil {
				t.Errorf("%s: got %s, %d bad, %v; want %s", c.name, got, skipped.Rows, err, c.want)
			}
		}
	}
}

func TestGroupsWithoutTheirFirstLineAreSkipped(t *testing.T) {
	const cut = "A,,,1,\nA,,,2,\nB,2026-03-01,5,3,x\nA,,7,4,\nC,,,5,\nB,,,6,"
	for _, c := range []struct{ inherit, want, warning string }{
		{"at total y", "3 6 ", "skipped 3 rows"},
		{"total y", "1 2 3 4 5 6 ", ""}, // an order may have neither
		{"total y a b", "3 6 ", "skipped 3 rows"},
		{"total", "1 2 3 4 5 6 ", ""},
		{"y", "1 2 3 4 5 6 ", ""},
	} {
		s := datatest.SchemaOf(t, `{"name":"lines","unit":"line","label":"y","columns":[
			{"name":"qty","kind":"numeric","max":9}, {"name":"order","kind":"key","group":true},
			{"name":"at","kind":"time"}, {"name":"total","kind":"numeric","max":9},
			{"name":"a","kind":"boolean"}, {"name":"b","kind":"boolean"},
			{"name":"y","kind":"boolean","filled":true}]}`)
		for name := range strings.FieldsSeq(c.inherit) {
			s.Columns[schemas.ColumnIndex(s, name)].Inherit = true
		}
		csv := "a,b,order,at,total,qty,y\n,," + strings.ReplaceAll(cut, "\n", "\n,,")
		for _, text := range []string{csv, asJSONLines(csv), asWorkbook(t, csv)} {
			// Only group A is cut by the start of the file. The line of C is a bad row.
			_, err := readers.Format("").Check(strings.NewReader(text), "f", s, readers.CSV{})
			if (err != nil) != (c.warning != "") {
				t.Errorf("inherit %s: %v", c.inherit, err)
			}
			got := ""
			skipped, err := readers.Format("").Read(strings.NewReader(text), "f", s, readers.CSV{SkipBad: 1},
				func(_ int, row schemas.Row) error {
					got += fmt.Sprint(row[0], " ")
					return nil
				})
			warned := strings.Join(skipped.Warnings, "")
			if got != c.want || err != nil || !strings.Contains(warned, c.warning) ||
				c.warning == "" && warned != "" {
				t.Errorf("inherit %s: got %s, %q, %v; want %s", c.inherit, got, warned, err, c.want)
			}
		}
	}
}
