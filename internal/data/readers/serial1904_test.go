package readers_test

import (
	"archive/zip"
	"bytes"
	"io"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// from1904 returns a copy of a workbook that counts its dates from 1904.
func from1904(t *testing.T, workbook []byte) []byte {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	in, err := zip.NewReader(bytes.NewReader(workbook), int64(len(workbook)))
	must(err)
	var copied bytes.Buffer
	out := zip.NewWriter(&copied)
	for _, part := range in.File {
		r, err := part.Open()
		must(err)
		text, err := io.ReadAll(r)
		must(err)
		w, err := out.Create(part.Name)
		must(err)
		_, err = w.Write(bytes.Replace(text, []byte("<x:sheets"),
			[]byte(`<x:workbookPr date1904="1"/><x:sheets`), 1))
		must(err)
	}
	must(out.Close())
	return copied.Bytes()
}

func TestUnformattedDatesCountFromTheWorkbooksYear(t *testing.T) {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "end", Columns: []schemas.Column{
		{Name: "at", Kind: schemas.Time}, {Name: "price", Kind: schemas.Numeric, Max: 50000},
		{Name: "end", Kind: schemas.Numeric, Since: "at", Duration: "days", Max: 9}}}
	s.Complete()
	rows := "<row>"
	for _, c := range s.Columns {
		rows += `<c t="inlineStr"><is><t>` + c.Name + "</t></is></c>"
	}
	rows += "</row><row><c><v>44651.5</v></c><c><v>44651</v></c><c><v>44654</v></c></row>"
	file := from1904(t, datatest.Workbook(t, zip.Deflate, rows, "", ""))
	var got schemas.Row
	_, err := readers.FormatCSV.Read(bytes.NewReader(file), "f.xlsx", s, readers.CSV{},
		func(_ int, row schemas.Row) error {
			got = append(got, row...)
			return nil
		})
	noon := time.Date(2026, 4, 1, 12, 0, 0, 0, time.UTC)
	want := schemas.Row{float64(noon.Unix()), 44651, 2.5}
	if err != nil || !datatest.Equal(got, want) {
		t.Errorf("got %f, %v; want %f", got, err, want)
	}
}
