package readers_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

const partsSchema = `{"name":"s","unit":"u","label":"paid","ignore":["town"],"columns":[
	{"name":"id","kind":"numeric","max":2},{"name":"price","kind":"numeric","max":9},
	{"name":"paid","kind":"boolean"}]}`

// folderWith returns a copy of a directory that testdata/typed/folders.py wrote, with extra files
// added.
func folderWith(t testing.TB, name string, files map[string]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "f")
	err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "typed", "folders", name)))
	for name, text := range files {
		name = filepath.Join(dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700),
			os.WriteFile(name, []byte(text), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// joinedParts packs a directory into the single file that a node receives.
func joinedParts(dir string) ([]byte, error) {
	file, err := new(readers.CSV).Open(dir, &schemas.Schema{})
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

func joinedSample(t testing.TB, name string) []byte {
	t.Helper()
	file, err := joinedParts(filepath.Join("testdata", "typed", "folders", name))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestFolderOfPartsIsOneTable(t *testing.T) {
	spark := map[string]string{"_SUCCESS": "", "._SUCCESS.crc": "crc", ".p0.parquet.crc": "crc",
		"_temporary/0/p.parquet": "PAR1", "empty.parquet": "", "a_$folder$": ""}
	for name, want := range map[string]string{
		"pyarrow": "id|paid|shop,2|false|Köln,4|true|Köln,3|true|,1|true|a/b 5%",
		"polars":  "shop|id|paid,Köln|2|false,Köln|4|true,|3|true,a/b 5%|1|true",
		"fastparquet": "id|paid|shop|day,1|true|5%|1,2|false|b|1,3|true|b|2," +
			"4|true|b|2",
		"years": "id|price|paid|town,1|1.5|true|,2|2.5|false|,3||true|Ulm,2||false|Jena",
	} {
		dir := folderWith(t, name, spark)
		file, err := new(readers.CSV).Open(dir, &schemas.Schema{})
		if err != nil {
			t.Fatal(err)
		}
		joined := joinedSample(t, name)
		for _, r := range []io.Reader{file, stream(joined)} {
			if got, err := textsOf(r, readers.CSV{}); err != nil || strings.Join(got, ",") != want {
				t.Errorf("%s as %T: %q, %v", name, r, got, err)
			}
		}
		if again, _ := joinedParts(dir); file.Close() != nil || !bytes.Equal(again, joined) {
			t.Errorf("%s: a copy gives other bytes, so it would be imported twice", name)
		}
	}
}

func TestFolderWithoutRowsHasItsColumns(t *testing.T) {
	dir := folderWith(t, "years", nil)
	file, err := []byte(nil), errors.Join(os.Remove(dir+"/1.parquet"), os.Remove(dir+"/3"))
	if err == nil {
		file, err = joinedParts(dir)
	}
	if got, read := textsOf(stream(file), readers.CSV{}); err != nil || !slices.Equal(got,
		[]string{"id"}) {
		t.Error(got, err, read)
	}
}

func TestFoldersRefused(t *testing.T) {
	for _, c := range []struct{ file, text, below, want string }{
		{"_delta_log/0.json", "{}", "", "f is a Delta table"},
		{"_delta_log/0.json", "{}", "shop=b/day=1", "f is a Delta table"},
		{"shop=b/metadata/v1.metadata.json", "{}", "", "is an Iceberg table"},
		{".hoodie/a", "", "", "is a Hudi table"},
		{"_spark_metadata/0", "v1", "", "a Spark stream"},
		{"_temporary/0/a", "", "", "the export has not finished"},
		{"late.parquet", "", "", `"late.parquet" is empty`},
		{"shop=b/more.csv", "id\n5\n", "", `"shop=b/more.csv" is not a Parquet file`},
		{"shop=c/cut.parquet", "PAR1\x15", "", `part "shop=c/cut.parquet": the file is damaged`},
		{"texts/a.csv", "id\n5\n", "texts", "neither Parquet files nor images"},
		{"pets/cat/1.png", "x", "pets", "the schema has no image size"},
	} {
		dir := folderWith(t, "fastparquet", map[string]string{c.file: c.text})
		file, err := joinedParts(filepath.Join(dir, c.below))
		if err == nil {
			_, err = textsOf(stream(file), readers.CSV{})
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.file, err, c.want)
		}
	}
}

func TestPartThatChangesIsRefused(t *testing.T) {
	dir := folderWith(t, "years", nil)
	file, err := new(readers.CSV).Open(dir, &schemas.Schema{})
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := os.WriteFile(dir+"/3", sample(t, "kinds.parquet"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(file); err == nil || !strings.Contains(err.Error(), `"3" changed`) {
		t.Error(err)
	}
}

func TestErrorsNameThePart(t *testing.T) {
	file := joinedSample(t, "years")
	_, err := datatest.RowsOf(stream(file), datatest.SchemaOf(t, partsSchema), readers.CSV{})
	bad, _ := errors.AsType[*validate.BadRow](err)
	if bad == nil || bad.Part != "3" || bad.Line != 2 ||
		!strings.HasPrefix(err.Error(), "f/3:2: column id") {
		t.Errorf("%+v", err)
	}
	owned := strings.Replace(partsSchema, `"ignore":["town"],"columns":[`,
		`"columns":[{"name":"town","kind":"id","hashed":true,"min":1,"max":99,"owner":true},`, 1)
	_, err = datatest.RowsOf(stream(file), datatest.SchemaOf(t, owned), readers.CSV{})
	if err == nil || !strings.Contains(err.Error(), `f/1.parquet: column "town" of`) {
		t.Error(err)
	}
}

// The second part file has the column town where the first has price.
func TestColumnsThatPartsLack(t *testing.T) {
	const schema = `{"name":"s","unit":"u","label":"paid","grow":true,%s"columns":[
		{"name":"id","kind":"numeric","max":9},{"name":"price","kind":%s},
		{"name":"paid","kind":"boolean"}]}`
	const words = `"category","categories":["1.5","2.5","Ulm","Jena"]`
	for _, c := range [][3]string{
		{`"ignore":["town"],`, words,
			"0[] 1[] NaN[1] NaN[1] <nil> [optional column price is absent"},
		{"", words + `,"aliases":["Town"]`, "0[] 1[] 2[] 3[] <nil>"},
		{"", words, `f/3: column "town" is not in schema s or in its ignore list; column price`},
	} {
		s := datatest.SchemaOf(t, fmt.Sprintf(schema, c[0], c[1]))
		how, got := readers.CSV{Growth: growth.New(s)}, ""
		file := stream(joinedSample(t, "years"))
		skipped, err := how.Read(file, "f", s, func(_ int, row schemas.Row) error {
			got += fmt.Sprintf("%v%v ", row[1], how.Growth.Absent())
			return nil
		})
		if got += fmt.Sprint(err, skipped.Notes); !strings.HasPrefix(got, c[2]) {
			t.Errorf("%s, want %s", got, c[2])
		}
	}
}

// All part files of an untrusted directory share one limit on decompressed size.
func TestBombOfParts(t *testing.T) {
	bomb := string(sample(t, "bomb-runs.parquet"))
	file, err := joinedParts(folderWith(t, "years", map[string]string{"4.parquet": bomb}))
	if err == nil {
		_, err = textsOf(stream(file), readers.CSV{})
	}
	if !errors.Is(err, grid.ErrUnpacks) {
		t.Error(err)
	}
}
