package ingest

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

func TestImportTellsOfProgress(t *testing.T) {
	s := toyTable(t, t.TempDir(), 0)
	csv := nodetest.CSV(60_000)
	var reported []int64
	_, err := s.Import(t.Context(), strings.NewReader(csv),
		Source{Name: "a.csv", Size: int64(len(csv)), Progress: func(done, size int64) {
			if size != int64(len(csv)) {
				t.Errorf("size %d", size)
			}
			reported = append(reported, done)
		}})
	if err != nil {
		t.Fatal(err)
	}
	if len(reported) < 4 || reported[len(reported)-1] != int64(len(csv)) {
		t.Errorf("told %v of %d bytes", reported, len(csv))
	}
	for i := 1; i < len(reported); i++ {
		if reported[i] <= reported[i-1] {
			t.Errorf("told %v", reported)
		}
	}
}

// largeWorkbook returns a workbook with three rows, and a picture that makes it too large to hold
// in memory.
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
	s, file := openFixture(t, t.TempDir()), largeWorkbook(t)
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
	_, err = s.readRows(NewInput(ctx, bytes.NewBuffer(file), &Source{}), growth.New(schema),
		func(int, schemas.Row) error { rows++; cancel(); return nil })
	if !errors.Is(err, context.Canceled) || rows != 1 {
		t.Errorf("after a cancellation: %d rows, %v", rows, err)
	}
}

// toyTable returns a store with the toy schema and n training rows.
func toyTable(t testing.TB, dir string, n int) *fixture {
	t.Helper()
	s := openFixture(t, dir)
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	if n > 0 {
		importCSV(t, s, engine.Train, nodetest.CSV(n))
	}
	return s
}
