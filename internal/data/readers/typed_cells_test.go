package readers_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/testutil/tier"
)

func TestMergedCellsAreFilledDownwards(t *testing.T) {
	for _, c := range []struct{ name, sheet, want string }{
		{"merged.xlsx", "", "customer|order|line|price,a|1|1|1,a|1|2|,a|2|1|3,b|3|1|4,c|4|1|,c|4|2|6"},
		{"cells.xlsx", "Merged", "shop|net|tax|paid,Ulm|7||true,Ulm|7||false,Jena|7|1|true"},
	} {
		got, err := textsOf(stream(sample(t, c.name)), readers.CSV{Sheet: c.sheet})
		if err != nil || !strings.HasPrefix(strings.Join(got, ","), c.want) {
			t.Errorf("%s: %q, %v", c.name, got, err)
		}
	}
}

// The list of merged cells is unsorted and larger than the buffer used to search it.
func TestManyMergedCells(t *testing.T) {
	tier.Long.Require(t)
	const pairs = 4000
	var sheet strings.Builder
	sheet.WriteString(`<row><c t="str"><v>mergeCell</v></c><c t="str"><v>id</v></c></row>`)
	want := []string{"mergeCell|id"}
	for i := range pairs {
		fmt.Fprintf(&sheet, `<row><c><v>1</v></c><c><v>%d</v></c></row><row><c><v>2</v></c></row>`, i)
		want = append(want, fmt.Sprint("1|", i), fmt.Sprint("2|", i))
	}
	for i := range pairs {
		fmt.Fprintf(&sheet, `<x:mergeCell ref="B%d:B%d"/>`, 2*(pairs-i), 2*(pairs-i)+1)
	}
	file := datatest.Workbook(t, zip.Store, sheet.String(), "", "")
	if got, err := textsOf(stream(file), readers.CSV{}); err != nil || !slices.Equal(got, want) {
		t.Errorf("%d rows, %v", len(got), err)
	}
	_, err := textsOf(bytes.NewReader(file), readers.CSV{Room: &readers.Room{Memory: 100 << 10}})
	if err == nil || !strings.Contains(err.Error(), "merge_cells=False") {
		t.Error(err)
	}
}

func TestInlineTextBesideAValue(t *testing.T) {
	file := datatest.Workbook(t, zip.Store, `<row><c t="inlineStr"><v>a</v><is><t>a</t></is></c>`+
		`<c t="inlineStr"><is><r><t>b</t></r><r><t>c</t></r></is><v>bc</v></c>`+
		`<c t="inlineStr"><v>d</v></c></row>`, "", "")
	if got, err := textsOf(stream(file), readers.CSV{}); err != nil || !slices.Equal(got,
		[]string{"a|bc|d"}) {
		t.Error(got, err)
	}
}

func TestMainPartOfAWorkbook(t *testing.T) {
	for kind, want := range map[string]string{"worksheet": "[id]", "footer": "not an .xlsx workbook"} {
		var file bytes.Buffer
		z := zip.NewWriter(&file)
		for name, text := range map[string]string{
			"_rels/.rels":           `<R Type="a/officeDocument" Target="/a/Book.xml"/>`,
			"a/Book.xml":            `<sheet name="a" id="1"/>`,
			"a/_rels/Book.xml.rels": `<R Id="1" Type="a/` + kind + `" Target="../b.xml"/>`,
			"b.xml":                 `<row><c t="str"><v>id</v></c></row>`,
		} {
			w, _ := z.Create(name)
			_, _ = io.WriteString(w, text)
		}
		_ = z.Close() // writing to a buffer cannot fail
		if got := fmt.Sprint(textsOf(&file, readers.CSV{})); !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestFormulasAndLongNumbers(t *testing.T) {
	const (
		id      = `"columns":[{"name":"id","kind":"id","hashed":true,"min":1,"max":99},`
		number  = `"columns":[{"name":"id","kind":"numeric","max":1e17},`
		needed  = `"columns":[{"name":"id","kind":"numeric","min":1,"max":9,"required":true},`
		formula = "never calculated"
		rounded = "last digits"
	)
	for _, c := range []struct{ name, sheet, columns, place, want string }{
		{"cells.xlsx", "Placeholders", number, "f:3: column id", formula},
		{"cells.xlsx", "Placeholders", needed, "f:3: column id", formula},
		{"sheets.xlsx", "Formula", number, "f:2: column id", formula},
		{"sheets.xlsx", "Formula", needed, "f:2: column id", formula},
		{"cells.xlsx", "Results", number, "", ""},
		{"cells.xlsx", "Fifteen", id, "f:3: column id", rounded},
		{"cells.xlsx", "Double", id, "f:4: column id", rounded},
		{"cells.xlsx", "Fifteen", number, "", ""},
		{"cells.xlsx", "Kept", id, "", ""},
	} {
		s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"paid",`+c.columns+
			`{"name":"paid","kind":"boolean"}]}`)
		_, err := datatest.RowsOf(stream(sample(t, c.name)), s, readers.CSV{Sheet: c.sheet})
		if said := fmt.Sprint(err); (err == nil) != (c.want == "") ||
			!strings.Contains(said, c.place) || !strings.Contains(said, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
		_, err = datatest.RowsOf(stream(sample(t, c.name)), s,
			readers.CSV{Sheet: c.sheet, AsIs: true})
		if err != nil && c.columns != needed {
			t.Errorf("%+v as it is: %v", c, err)
		}
	}
}

func TestFormulasThatAreNotRead(t *testing.T) {
	rows := `<row><c t="str"><v>x</v></c><c t="str"><v>paid</v></c><c t="str"><v>note</v></c></row>`
	for i := range 30 {
		rows += fmt.Sprintf(`<row><c><v>%d.5</v></c><c t="b"><v>%d</v></c><c><f>A1</f><v/></c></row>`,
			i%7, i%2)
	}
	file := datatest.Workbook(t, zip.Store, rows, "", "")
	for _, key := range []string{`"ignore":["note"]`, `"grow":true`} {
		s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"paid",`+key+`,"columns":[
			{"name":"x","kind":"numeric","max":9},{"name":"paid","kind":"boolean"}]}`)
		if got, err := datatest.RowsOf(stream(file), s,
			readers.CSV{}); err != nil || len(got) != 30 {
			t.Errorf("%s: %d rows, %v", key, len(got), err)
		}
	}
	if d := datatest.DraftFor(t, string(file),
		infer.DraftOptions{}); !strings.Contains(datatest.Shown(d), "never calculated") {
		t.Error(datatest.Shown(d))
	}
	d, err := infer.FromReader(readers.FormatCSV, stream(file), "f", readers.CSV{AsIs: true})
	if err != nil || strings.Contains(d.Ignored[0].Why, "never calculated") {
		t.Errorf("as it is: %+v, %v", d, err)
	}
}

func TestZonesOfArrow(t *testing.T) {
	const row = "1|2026-03-04T08:00:00+09:00|2026-03-03T23:00:00Z"
	for name, want := range map[string]string{
		"zone-pyarrow.parquet": row + "|2026-03-03T19:30:00-03:30", "zone-polars.parquet": row,
	} {
		if got, err := textsOf(stream(sample(t, name)),
			readers.CSV{}); err != nil || got[1] != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		table, err := readers.NewParser(readers.CSV{}).OpenTable(stream(sample(t, name)), name, nil)
		if err != nil {
			t.Fatal(err)
		}
		table.Close()
		if table.Declared(1).Zone != "Asia/Tokyo" || table.Declared(2).Zone != "" {
			t.Errorf("%s: %+v", name, table.Declared(1))
		}
	}
}

func TestOwnFilesPackWithoutLimit(t *testing.T) {
	tier.Long.Require(t)
	text := strings.Repeat("x", 1<<19)
	for name, file := range map[string][]byte{
		"gzip": append(datatest.Gzip(t, "town\n"),
			bytes.Repeat(datatest.Gzip(t, text+"\n"), 40)...),
		"JSON": bytes.Repeat(datatest.Gzip(t, `{"town":"`+text+`"}`+"\n"), 40),
		"workbook": datatest.Workbook(t, zip.Deflate, `<row><c t="str"><v>town</v></c></row>`+
			strings.Repeat(`<row><c t="s"><v>0</v></c></row>`, 40), "<si><t>"+text+"</t></si>", ""),
		"Parquet": sample(t, "bomb-text.parquet"),
	} {
		s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"paid","columns":[
			{"name":"town","kind":"id","hashed":true,"min":1,"max":9},{"name":"paid","kind":"boolean"}]}`)
		for own, want := range map[bool]error{false: grid.ErrUnpacks, true: errEnough} {
			read := 0
			err := readers.Format("").ColumnOf(stream(file), "f", s,
				readers.CSV{Own: own, Unlabelled: true}, "town", func(_ int, text string) error {
					if read += len(text); read > 18<<20 {
						return errEnough
					}
					return nil
				})
			if !errors.Is(err, want) {
				t.Errorf("%s, own: %v: %v", name, own, err)
			}
		}
	}
}

var errEnough = errors.New("enough was read")
