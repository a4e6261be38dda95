package readers_test

import (
	"archive/zip"
	"bytes"
	"io"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/schemas"
)

// A decoder gives up on an oversized record after about one row's bytes, however long the record is.
func TestOversizedRecordsAreNotReadWhole(t *testing.T) {
	for name, c := range map[string]struct {
		format         readers.Format
		start, repeats string
		want           string
	}{
		"array element": {readers.FormatJSONL, `[{"events":[`, "{},\n", "must be one row"},
		"array string":  {readers.FormatJSONL, `[{"shop":"`, "a", "longer than 1048576 bytes"},
		"array spaces":  {readers.FormatJSONL, `[`, "\n", "longer than 1048576 bytes"},
		"line":          {readers.FormatJSONL, `{"events":[`, "{},", "longer than 1048576 bytes"},
		"CSV":           {readers.FormatCSV, `"`, "a\n", "longer than 1048576 bytes"},
	} {
		file := strings.NewReader(c.start + strings.Repeat(c.repeats, 4*grid.MaxRow/len(c.repeats)))
		_, err := c.format.Read(io.MultiReader(file), "f", datatest.Visits(t), readers.CSV{},
			func(int, schemas.Row) error { return nil })
		read := file.Size() - int64(file.Len())
		if err == nil || !strings.Contains(err.Error(), c.want) || read > 2*grid.MaxRow {
			t.Errorf("%s: %v after %d bytes; want %q", name, err, read, c.want)
		}
	}
}

const paidSchema = `{"name":"a","unit":"row","label":"paid","columns":[
	{"name":"age","kind":"numeric","max":99},{"name":"paid","kind":"boolean"}]}`

func TestTheLimitAppliesToEachElementOfAnArray(t *testing.T) {
	element := `{"age":1,` + strings.Repeat(" ", grid.MaxRow-100) + `"paid":true}`
	file := "[" + strings.Repeat(element+",", 3) + element + "]"
	rows := 0
	_, err := readers.FormatJSONL.Read(strings.NewReader(file), "f", datatest.SchemaOf(t, paidSchema),
		readers.CSV{}, func(int, schemas.Row) error { rows++; return nil })
	if err != nil || rows != 4 {
		t.Errorf("%d rows, %v", rows, err)
	}
}

func TestWorkbookStylesAreBounded(t *testing.T) {
	const rows = `<row><c t="str"><v>age</v></c><c t="str"><v>paid</v></c></row>` +
		`<row><c><v>1</v></c><c><v>1</v></c></row>`
	const excelStyles = 65_490
	for styles, want := range map[int]string{4 * excelStyles: "", 1 << 20: "more than 1048576 elements"} {
		book := datatest.Workbook(t, zip.Store, rows, "",
			"<cellXfs>"+strings.Repeat("<xf/>", styles)+"</cellXfs>")
		_, err := datatest.RowsOf(bytes.NewReader(book), datatest.SchemaOf(t, paidSchema), readers.CSV{})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%d styles: %v; want %q", styles, err, want)
		}
	}
}
