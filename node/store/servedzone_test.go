package store

import (
	"bytes"
	"cmp"
	"os"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestAFirstImportMovesAnswersOnlyIfAsked(t *testing.T) {
	t.Parallel()
	const berlin, tokyo = "Europe/Berlin", "Asia/Tokyo"
	for _, c := range []struct{ release, schema, flag, want string }{
		{release: tokyo, want: tokyo},
		{release: tokyo, flag: "UTC", want: tokyo},
		{release: tokyo, flag: tokyo, want: tokyo},
		{release: tokyo, flag: berlin, want: berlin},
		{release: tokyo, schema: berlin, want: berlin},
		{}, // like releases from before time zones were supported
		{flag: "UTC"},
		{flag: berlin, want: berlin},
		{schema: berlin, want: berlin},
	} {
		f, other := newForgetful(t), timedSchema(t, "+03:00")
		other.Name = "visits"
		f.SetServed(
			func() []*schemas.Schema { return []*schemas.Schema{other, timedSchema(t, c.release)} })
		const file = "at,price,back\n2025-12-01T12:00:00Z,1,1\n"
		src := Source{Name: "day.csv", Part: Train, CSV: readers.CSV{Zone: c.flag}}
		schema := timedSchema(t, c.schema)
		dry, err := f.DryRun(t.Context(), "", schema, strings.NewReader(file), nil, src)
		must(t, err)
		s, err := f.SetSchema("", schema)
		must(t, err)
		got, err := s.Import(t.Context(), strings.NewReader(file), src)
		must(t, err)
		rows, err := s.RowsAs(s.Schema(), Train)
		must(t, err)
		hour := map[string]float64{"": 12, berlin: 13, tokyo: 21}[c.want]
		if zone := s.Schema().Zone(); zone != c.want || rows[0][3] != hour {
			t.Errorf("%+v: the zone is %q, and the hour %v", c, zone, rows[0][3])
		}
		for _, done := range []Imported{dry, got} {
			notes := strings.Join(done.Skipped.Notes, "\n")
			if strings.Contains(notes, "predictions may change") != (c.want != c.release) {
				t.Errorf("%+v: the import says %q", c, notes)
			}
		}
		notes, err := importOrder(t, s, readers.CSV{}, "2025-12-02T12:00:00Z;1;1")
		if err != nil || strings.Contains(notes, "predictions may change") {
			t.Errorf("%+v: the next night says %q, %v", c, notes, err)
		}
	}
}

func TestAZoneThatAFileHasNotedMovesNoAnswers(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../../internal/data/readers/testdata/typed/zone-order.parquet")
	must(t, err)
	schema := timedSchema(t, "")
	zones := map[string]string{"no release": "Asia/Tokyo", "+03:00": "+03:00", "": ""}
	for release, want := range zones {
		f := newForgetful(t)
		if release != "no release" {
			f.SetServed(
				func() []*schemas.Schema { return []*schemas.Schema{schema.WithZone(release)} })
		}
		s, err := f.SetSchema("", schema)
		must(t, err)
		_, err = s.Import(t.Context(), bytes.NewReader(file), Source{Name: "day.parquet"})
		if zone := s.Schema().Zone(); err != nil || zone != want {
			t.Errorf("beside %q the zone is %q, %v", cmp.Or(release, "none"), zone, err)
		}
	}
}

// The file stores 23:00 UTC with the time zone Tokyo. A request would write that time as
// 08:00+09:00.
func TestATableWithoutAZoneTakesParquetHoursAsWritten(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../../internal/data/readers/testdata/typed/zone-order.parquet")
	must(t, err)
	for _, first := range []bool{true, false} {
		f, schema := newForgetful(t), timedSchema(t, "")
		f.SetServed(func() []*schemas.Schema { return []*schemas.Schema{schema} })
		s, err := f.SetSchema("", schema)
		must(t, err)
		if !first {
			wantOrder(t, s, readers.CSV{}, "2025-12-01 21:00;1;1", "12-01 21:00", 1, 21)
		}
		_, err = s.Import(t.Context(), bytes.NewReader(file),
			Source{Name: "day.parquet", Part: Train})
		must(t, err)
		rows, err := s.RowsAs(s.Schema(), Train)
		must(t, err)
		if hour := rows[len(rows)-1][3]; hour != 8 {
			t.Errorf("first file: %v; the hour is %v", first, hour)
		}
	}
}

func TestTheFirstFileSaysThatAnswersMoveAlsoAfterOtherRows(t *testing.T) {
	t.Parallel()
	f := newForgetful(t)
	f.SetServed(func() []*schemas.Schema { return []*schemas.Schema{timedSchema(t, "Asia/Tokyo")} })
	s, err := f.SetSchema("", timedSchema(t, "Europe/Berlin"))
	must(t, err)
	_, err = s.Append(t.Context(), strings.NewReader("at,price,back\n2025-12-01T12:00:00Z,1,1\n"),
		Source{}, "")
	must(t, err)
	for night, row := range []string{"2025-12-02T12:00:00Z;1;1", "2025-12-03T12:00:00Z;1;1"} {
		notes, err := importOrder(t, s, readers.CSV{}, row)
		if err != nil || strings.Contains(notes, "predictions may change") != (night == 0) {
			t.Errorf("night %d says %q, %v", night, notes, err)
		}
	}
}

// A nightly command passes the same schema file each time, even after all rows have expired.
func TestASchemaWithoutAZoneKeepsThatOfAnEmptyTable(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(timedSchema(t, "Asia/Tokyo")))
	must(t, s.SetSchema(timedSchema(t, "")))
	wantOrder(t, s, readers.CSV{}, "2025-12-01T12:00:00Z;1;1", "12-01 12:00", 1, 21)
}
