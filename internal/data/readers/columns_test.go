package readers_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// None of the test's exports has the column "note".
const notedSchema = `{"name":"s","unit":"u","label":"paid","grow":%v,"columns":[
	{"name":"note","kind":"numeric","max":9},{"name":"id","kind":"numeric","max":9},
	{"name":"price","kind":"numeric","max":9,"required":%v},{"name":"paid","kind":"boolean"}]}`

func TestAliasIsSuggestedForTheRenamedColumn(t *testing.T) {
	const want = `column price is absent; if it was renamed to "town"`
	for _, grow := range []bool{true, false} {
		for _, required := range []bool{true, false} {
			s := datatest.SchemaOf(t, fmt.Sprintf(notedSchema, grow, required))
			_, err := datatest.RowsOf(stream(joinedSample(t, "years")), s, readers.CSV{})
			if got := fmt.Sprint(err); !strings.HasPrefix(got, "f/3: ") || !strings.Contains(got, want) {
				t.Errorf("parts, grow %v, required %v: %v", grow, required, err)
			}
			_, err = datatest.RowsOf(strings.NewReader("id,town,paid\n1,2,1\n"), s, readers.CSV{})
			if got := fmt.Sprint(err); !strings.Contains(got, want) ||
				!strings.HasSuffix(got, `; also absent: "note"`) {
				t.Errorf("CSV, grow %v, required %v: %v", grow, required, err)
			}
		}
	}
}

func TestDraftLeavesOutASecondHeader(t *testing.T) {
	rows, _ := datatest.TillRows(1, 60)
	file := datatest.TillHeader + ",pcs,EUR,\n" + rows
	_, err := infer.FromReader(readers.FormatCSV, strings.NewReader(file), "f", readers.CSV{})
	if !strings.Contains(fmt.Sprint(err), "--skip-bad 1") {
		t.Errorf("no cure: %v", err)
	}
	want, _ := infer.FromReader(readers.FormatCSV, strings.NewReader(datatest.TillHeader+rows), "f",
		readers.CSV{})
	for _, text := range []string{file, tillBook(t, file)} {
		for _, how := range []readers.CSV{{SkipBad: 1}, {SkipBad: 1, AsIs: true}} {
			d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(text), "f", how)
			if err != nil || d.Skipped.Rows != 1 || d.Schema.Digest() != want.Schema.Digest() {
				t.Fatalf("%+v, %v", d, err)
			}
			if got, err := datatest.RowsOf(strings.NewReader(text), d.Schema,
				d.How); len(got) == 0 || err != nil {
				t.Error(err)
			}
		}
	}
}

func TestRepeatedHeaderIsNamed(t *testing.T) {
	rows, _ := datatest.TillRows(1, 30)
	for _, mark := range []string{"", "\ufeff"} {
		file := strings.Repeat(mark+datatest.TillHeader+rows, 2)
		_, _, err := readTill(t, file, readers.CSV{})
		_, drafted := infer.FromReader(readers.FormatCSV, strings.NewReader(file), "f",
			readers.CSV{})
		if strings.Count(fmt.Sprint(err, drafted), "f:32: the header is repeated") != 2 {
			t.Errorf("%v; draft: %v", err, drafted)
		}
		if n, _, err := readTill(t, file, readers.CSV{SkipBad: 1}); n != 60 || err != nil {
			t.Errorf("%d rows, %v", n, err)
		}
	}
}

func TestFinishedFolderWithoutPartsHasNoRows(t *testing.T) {
	dir, s := t.TempDir(), datatest.SchemaOf(t, tillSchema)
	for _, step := range []struct {
		file  string
		opens bool
	}{{"_started", false}, {"_SUCCESS", true}, {"part-0.csv", false}} {
		if err := os.WriteFile(filepath.Join(dir, step.file), []byte("a"), 0o600); err != nil {
			t.Fatal(err)
		}
		var how readers.CSV
		file, err := how.Open(dir, s)
		if err == nil {
			_, err = how.Read(file, "f", s, func(int, schemas.Row) error { return os.ErrExist })
		}
		if (err == nil) != step.opens {
			t.Errorf("with %s: %v", step.file, err)
		}
	}
}
