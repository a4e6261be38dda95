package readers_test

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/testutil/tier"
)

// sample returns a file that testdata/typed/make.py wrote.
func sample(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", "typed", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// stream wraps b in a reader that does not support random access.
func stream(b []byte) io.Reader { return struct{ io.Reader }{bytes.NewReader(b)} }

// textsOf returns a file's header and rows, with | between the fields.
func textsOf(r io.Reader, how readers.CSV) (all []string, err error) {
	t, err := readers.NewParser(how).OpenTable(r, "f", nil)
	if err != nil {
		return nil, err
	}
	defer t.Close()
	for fields := t.Header; err == nil; _, fields, err = t.Next() {
		all = append(all, strings.Join(fields, "|"))
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return all, err
}

// orderRows returns the first rows of the samples "orders" as CSV.
func orderRows(n int) string {
	text := "id,town,price,count,paid\n"
	for i := range int64(n) {
		unless := func(each int64, v any) any { return map[bool]any{true: "", false: v}[i%each == 0] }
		text += fmt.Sprintf("%d,%v,%v,%v,%v\n", 1234567890123456789-1000*i*(i%3)-i,
			unless(11, []string{"Ulm", "Ulmen", "北京"}[i%3]), unless(7, float64(i%9-2)/8),
			unless(5, i%4-1), i%13 < 9)
	}
	return text
}

const orderSchema = `{"name":"orders","unit":"order","label":"paid","columns":[
	{"name":"id","kind":"id","hashed":true,"min":1,"max":1000000},
	{"name":"town","kind":"category","categories":["Ulm","Ulmen","北京"]},
	{"name":"price","kind":"numeric","min":-1,"max":1},
	{"name":"count","kind":"numeric","min":-1,"max":2},
	{"name":"paid","kind":"boolean"}]}`

func TestTypedFilesReadLikeTheirCSV(t *testing.T) {
	tier.Long.Require(t)
	s := datatest.SchemaOf(t, orderSchema)
	for name, n := range map[string]int{"pandas.parquet": 150, "gzip-groups.parquet": 150,
		"lz4-plain.parquet": 150, "zstd-pages.parquet": 150, "deltas.parquet": 150,
		"duckdb.parquet": 150, "fastparquet-lz4.parquet": 150, "pandas.xlsx": 20} {
		file, text := sample(t, "orders-"+name), orderRows(n)
		want, _, err := datatest.ReadAll(s, text)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []io.Reader{bytes.NewReader(file), stream(file),
			stream(datatest.Gzip(t, string(file)))} {
			if got, err := datatest.RowsOf(r, s,
				readers.CSV{}); err != nil || !slices.EqualFunc(got, want, datatest.Equal) {
				t.Errorf("%s as %T: %v\n%v", name, r, err, got)
			}
		}
		if got, want := datatest.Shown(datatest.DraftFor(t, string(file), infer.DraftOptions{})),
			datatest.Shown(datatest.DraftFor(t, text, infer.DraftOptions{})); got != want {
			t.Errorf("%s is drafted as\n%s, want\n%s", name, got, want)
		}
	}
}

func TestTypedValues(t *testing.T) {
	report := []string{"at|day|clock|price|share|zip|id|note|paid",
		"2020-03-04 16:30:05.25|2020-03-04|16:30:00|€2.39|7%|01067|1234567890123456789|" +
			"a\r\n_x0041_ <b>|true",
		"1999-12-31 23:59:59|||€-1249.125|125.5%|89073|77|very good|false"}
	for _, c := range []struct {
		name string
		how  readers.CSV
		want []string
	}{
		{"kinds.parquet", readers.CSV{}, []string{
			"decimal|cents|unsigned|single|date|local|instant|clock|history|record|nothing",
			"-0.05|12.5|18446744073709551615|2.39|2020-03-04|2020-03-04T16:30:05.25|" +
				"2020-03-04T16:30:05.25Z|16:30:00|3 17 4||",
			"77||0||1969-12-31|1969-12-31T23:59:59.5|||||"}},
		{"int96.parquet", readers.CSV{}, []string{"at", "2020-03-04T16:30:05.25"}},
		{"int96.parquet", readers.CSV{Zone: "-05:00"},
			[]string{"at", "2020-03-04T11:30:05.25-05:00"}},
		{"zone.parquet", readers.CSV{}, []string{"at|id|paid",
			"2020-03-04T16:30:00+08:00|1234567890123456800|true"}},
		{"float16.parquet", readers.CSV{}, []string{"x", "1.5", "-0.099975586", "5.9604645e-08",
			"65504", ""}},
		{"report.xlsx", readers.CSV{}, report},
		{"report-1904.xlsx", readers.CSV{Sheet: "三月"}, report},
		// The number format applies only to text cells, and must not turn the numeric cell 1.125
		// into 1125.
		{"sheets.xlsx", readers.CSV{Sheet: "german", Numbers: dialects.NumbersGroupedByPoint},
			[]string{"price|paid", "1,125|true", "1.249,5|false", "#N/A|true"}},
	} {
		got, err := textsOf(bytes.NewReader(sample(t, c.name)), c.how)
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: %v\n%q, want\n%q", c.name, err, got, c.want)
		}
	}
}

func TestTypedFilesRefused(t *testing.T) {
	const ids = `{"name":"s","unit":"u","label":"paid","ignore":["at"],"columns":[
		{"name":"id","kind":"id","hashed":true,"min":1,"max":99},{"name":"paid","kind":"boolean"}]}`
	flipped := sample(t, "orders-lz4-plain.parquet")
	flipped[200] ^= 1
	for _, c := range []struct {
		file   []byte
		schema string
		how    readers.CSV
		want   string
	}{
		{sample(t, "sheets.xlsx"), ids, readers.CSV{},
			`set --sheet to one of "Rounded", "Formula", "German"`},
		{sample(t, "sheets.xlsx"), ids, readers.CSV{Sheet: "April"},
			`no sheet "April"; set --sheet to one of "Rounded"`},
		{sample(t, "sheets.xlsx"), ids, readers.CSV{Sheet: "Rounded"}, "f:2: column id: "},
		{sample(t, "sheets.xlsx"), ids, readers.CSV{Sheet: "Formula"},
			"f:2: column id: the cell's formula was never"},
		{sample(t, "report.xlsx"), ids, readers.CSV{Sheet: "Empty"}, "the sheet is empty"},
		{sample(t, "report.xlsx"), ids, readers.CSV{}, `f:3: columns ["day", "clock", `},
		{sample(t, "report.xlsx")[:3000], ids, readers.CSV{}, "damaged or incomplete"},
		{[]byte("\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"), ids, readers.CSV{}, "save it as .xlsx"},
		{sample(t, "zone.parquet"), ids, readers.CSV{},
			"lost its last digits; export long ids as text"},
		{sample(t, "kinds.parquet"), ids, readers.CSV{},
			`"record" contains records, maps or lists of lists; list it`},
		{sample(t, "brotli.parquet"), orderSchema, readers.CSV{},
			"BROTLI compression is not supported; write the file with snappy"},
		{sample(t, "orders-pandas.parquet")[:3000], ids, readers.CSV{}, "damaged or incomplete"},
		{flipped, orderSchema, readers.CSV{}, `row 1, column "id": the file is damaged`},
		{sample(t, "orders-duckdb.parquet"), orderSchema,
			readers.CSV{Room: &readers.Room{Memory: 3000}}, "with smaller row groups"},
	} {
		_, err := datatest.RowsOf(bytes.NewReader(c.file), datatest.SchemaOf(t, c.schema), c.how)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}

func TestIgnoredColumnsOfParquet(t *testing.T) {
	d := datatest.DraftFor(t, string(sample(t, "kinds.parquet")),
		infer.DraftOptions{Label: "decimal"})
	if !strings.Contains(datatest.Shown(d), "the column contains records") ||
		!strings.Contains(datatest.Shown(d), "lists of ids") {
		t.Error(datatest.Shown(d))
	}
	s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"paid","ignore":["id","town","count"],"columns":[
		{"name":"price","kind":"numeric","min":-1,"max":1},{"name":"paid","kind":"boolean"}]}`)
	towns := map[int]string{}
	err := readers.Format("").ColumnOf(bytes.NewReader(sample(t, "orders-pandas.parquet")), "f", s,
		readers.CSV{}, "town", func(line int, text string) error { towns[line] = text; return nil })
	if err != nil || len(towns) != 150 || towns[4] != "北京" {
		t.Error(err, towns)
	}
}

func TestCellFormats(t *testing.T) {
	for _, c := range [][3]string{
		{"General", "2.3900000000000001", "2.39"}, {`0.00E+00`, "1.5E-3", "0.0015"},
		{`_("$"* #,##0.00_);_("$"* \(#,##0.00\)`, "-2", "$-2"}, {`"¥"#,##0.00`, "12", "¥12"},
		{`[$-804]0.0`, "12", "12"}, {`[$R$-416] 0`, "12", "$12"}, {`0.0"%"`, "12", "12"},
		{`0.0\ "hours"`, "3", "3"}, {"[h]:mm", "1.5", "1.5"}, {"[Red]0.0,,M", "3", "3"},
		{"mmm-yy", "43894", "2020-03-04"}, {"DD.MM.YYYY;@", "59", "1900-02-28"},
		{"hh:mm:ss.000", "43894.687499999993", "2020-03-04 16:30:00"}, {"mm:ss", "0", "00:00:00"},
		{"m/d/yy", "-1", "-1"},
	} {
		file := datatest.Workbook(t, zip.Store,
			`<row><c t="s"><v>0</v></c></row><row><c s="0"><v>`+c[1]+`</v></c></row>`,
			`<si><t>東京</t><rPh><t>トウキョウ</t></rPh></si>`,
			`<numFmts><numFmt numFmtId="164" formatCode='`+c[0]+`'/></numFmts>`+
				`<cellStyleXfs><xf numFmtId="9"/></cellStyleXfs><cellXfs><xf numFmtId="164"/></cellXfs>`)
		if got, err := textsOf(bytes.NewReader(file), readers.CSV{}); err != nil ||
			!slices.Equal(got, []string{"東京", c[2]}) {
			t.Errorf("%q: %q, %v", c, got, err)
		}
	}
}

// A workbook whose strings do not fit in memory is read from a pipe.
func TestWorkbookBeyondMemory(t *testing.T) {
	var rows, shared strings.Builder
	var want []string
	for i := range 300 {
		want = append(want, strings.Repeat(strconv.Itoa(299-i), 300))
		fmt.Fprintf(&rows, `<row><c t="s"><v>%d</v></c></row>`, 299-i)
		fmt.Fprintf(&shared, "<si><t>%s</t></si>", strings.Repeat(strconv.Itoa(i), 300))
	}
	file := datatest.Workbook(t, zip.Store, rows.String(), shared.String(), "")
	room := &readers.Room{Dir: t.TempDir(), Memory: 200 << 10}
	if got, err := textsOf(stream(file),
		readers.CSV{Room: room}); err != nil || !slices.Equal(got, want) {
		t.Errorf("%d rows, %v", len(got), err)
	}
	full := errors.New("the disk is full")
	room.Reserve = func(int) error { return full }
	for _, r := range []io.Reader{stream(file), bytes.NewReader(file)} {
		if _, err := textsOf(r, readers.CSV{Room: room}); !errors.Is(err, full) {
			t.Error(err)
		}
	}
}

func TestBombsAreRefusedEarly(t *testing.T) {
	tier.Long.Require(t)
	s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"paid","columns":[
		{"name":"town","kind":"id","hashed":true,"min":1,"max":9},{"name":"paid","kind":"boolean"}]}`)
	megabyte := datatest.Gzip(t, strings.Repeat("a,1\n", 1<<18))
	for name, file := range map[string][]byte{
		"gzip": append(datatest.Gzip(t, "town,paid\n"), bytes.Repeat(megabyte, 1000)...),
		"runs": sample(t, "bomb-runs.parquet"),
		"xlsx": datatest.Workbook(t, zip.Deflate, strings.Repeat("<row></row>", 17<<20/11), "", ""),
	} {
		if rows, err := datatest.RowsOf(stream(file), s, readers.CSV{}); !errors.Is(err,
			grid.ErrUnpacks) || rows != nil {
			t.Errorf("%s: %d rows, %v", name, len(rows), err)
		}
	}
	// These files are detected as too large only while they are being read.
	for name, file := range map[string][]byte{
		"a wide header": datatest.Workbook(t, zip.Deflate, `<row><c><v>1</v></c><c r="XFD1"><v>2</v></c></row>`+
			strings.Repeat(`<row><c><v>0</v></c></row>`, 5000), "", ""),
		"a dictionary": sample(t, "bomb-text.parquet"),
		"shared strings": datatest.Workbook(t, zip.Deflate,
			strings.Repeat(`<row><c t="s"><v>0</v></c></row>`, 5000),
			"<si><t>"+strings.Repeat("x", 50000)+"</t></si>", ""),
	} {
		if rows, err := textsOf(stream(file), readers.CSV{}); !errors.Is(err, grid.ErrUnpacks) ||
			len(strings.Join(rows, "")) > 17<<20 {
			t.Errorf("%s: %d rows, %v", name, len(rows), err)
		}
	}
	late := append(datatest.Gzip(t, orderRows(150)+string(sample(t, "report.xlsx"))), bytes.Repeat(
		datatest.Gzip(t, string(sample(t, "report.xlsx"))), 20)...)
	r, err := readers.Decompress(io.MultiReader(bytes.NewReader(late), bytes.NewReader(
		bytes.Repeat(megabyte, 1000))))
	if err != nil {
		t.Fatal(err)
	}
	if n, err := io.Copy(io.Discard, r); !errors.Is(err, grid.ErrUnpacks) || n > 32<<20 {
		t.Errorf("a bomb behind the first bytes: %d bytes, %v", n, err)
	}
}

// readDamaged fails the test if reading a file panics, even if the panic is recovered.
func readDamaged(t *testing.T, file []byte) {
	_, err := textsOf(bytes.NewReader(file), readers.CSV{Room: &readers.Room{Memory: 8 << 20}})
	if errors.Is(err, grid.ErrPanic) {
		t.Fatal(err)
	}
}

func FuzzTyped(f *testing.F) {
	for _, name := range []string{"kinds.parquet", "int96.parquet", "orders-deltas.parquet",
		"orders-zstd-pages.parquet", "orders-duckdb.parquet", "sheets.xlsx", "merged.xlsx",
		"zone-polars.parquet", "float16.parquet"} {
		f.Add(sample(f, name), "")
	}
	f.Add(joinedSample(f, "years"), "")
	f.Add(joinedSample(f, "pyarrow"), "")
	f.Add([]byte(`<row r="2"><c r="B2" t="s"><v>0</v></c><c s="1"><f>A1</f><v>1.5</v></c>`+
		`<c t="inlineStr"><is><t>_x000D_</t></is></c></row><row><c><v>1e16</v></c></row>`+
		`<mergeCell ref="C2:D3"/>`), "[$€-407]0.0%")
	f.Fuzz(func(t *testing.T, file []byte, format string) {
		// Wrap the fuzzed bytes in a valid archive. Otherwise zip checksums would stop mutations
		// from reaching the XML parser.
		if !readers.NewParser(readers.CSV{}).Decoder.Detects(file) {
			file = datatest.Workbook(t, zip.Store, string(file), "<si><t>a</t></si>",
				`<numFmts><numFmt numFmtId="5" formatCode="`+cmp.Or(format, "d")+`"/></numFmts>`+
					`<cellXfs><xf/><xf numFmtId="5"/></cellXfs>`)
		}
		readDamaged(t, file)
	})
}

func TestEachByteOfParquetDamaged(t *testing.T) {
	tier.Costly.Require(t)
	for _, name := range []string{"kinds.parquet", "orders-deltas.parquet", "zone-polars.parquet"} {
		file := sample(t, name)
		for i := range file {
			for _, mask := range []byte{0x01, 0x84} {
				file[i] ^= mask
				readDamaged(t, file)
				file[i] ^= mask
			}
		}
	}
}
