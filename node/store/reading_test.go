package store

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model/data"
)

// largeWorkbook has three rows, and a picture that keeps it from being held in memory.
func largeWorkbook(t *testing.T) []byte {
	const row = `<row><c><v>1</v></c><c><v>0</v></c></row>`
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for name, text := range map[string]string{
		"xl/workbook.xml":            `<sheet name="a" id="1"/>`,
		"xl/_rels/workbook.xml.rels": `<R Id="1" Type="worksheet" Target="a.xml"/>`,
		"xl/a.xml":                   `<row><c><v>x</v></c><c><v>y</v></c></row>` + row + row + row,
		"xl/picture.png":             string(make([]byte, 5<<20)),
	} {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name})
		must(t, err)
		_, err = w.Write([]byte(text))
		must(t, err)
	}
	must(t, z.Close())
	return out.Bytes()
}

func TestWorkbookIsSpooledBesideTheStore(t *testing.T) {
	s, file := openTestStore(t, t.TempDir()), largeWorkbook(t)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "absent"))
	schema, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"u","label":"y","columns":[
		{"name":"x","kind":"numeric","max":9},{"name":"y","kind":"boolean"}]}`))
	must(t, err)
	must(t, s.SetSchema(schema))
	got, err := s.Import(t.Context(), bytes.NewBuffer(file), Source{Name: "a"})
	if err != nil || got.Added != 3 {
		t.Fatal(got, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	rows := 0
	_, err = s.readRows(NewInput(ctx, bytes.NewBuffer(file), &Source{}, 0), data.NewGrowth(schema),
		func(int, schemas.Row) error { rows++; cancel(); return nil })
	if !errors.Is(err, context.Canceled) || rows != 1 {
		t.Errorf("after a cancellation: %d rows, %v", rows, err)
	}
}
