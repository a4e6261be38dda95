package readers_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestATimeHasOneMeaning(t *testing.T) {
	t.Parallel()
	const berlin, tokyo, evening = "Europe/Berlin", "Asia/Tokyo", "07-01 18:00 hour 20 wednesday"
	for _, c := range []struct {
		zone        string // the schema's time zone
		how         readers.CSV
		at          string
		want        string // the stored time in UTC, and its derived parts
		sets, warns string
	}{
		{zone: berlin, at: "2026-07-01 20:00", want: evening},
		{zone: berlin, at: "2026-07-01T18:00:00Z", want: evening},
		{zone: berlin, at: "1782928800", want: evening},
		{zone: berlin, at: "1782928800000", want: evening},
		{zone: berlin, at: "2026-07-02T03:00:00+09:00", want: evening, warns: "times are at " +
			"offset +09:00"},
		{zone: berlin, at: "2026-12-01T23:30:00Z", want: "12-01 23:30 hour 0 wednesday"},
		{zone: berlin, at: "202607012000", want: "07-01 20:00 hour 20 wednesday"},
		{zone: berlin, how: readers.CSV{Zone: "UTC", SetsZone: true}, at: "2026-07-01 18:00",
			want: evening},
		{zone: berlin, how: readers.CSV{Zone: tokyo}, at: "2026-07-02 03:00", want: evening,
			warns: "times are in Asia/Tokyo"},
		{zone: "-05:00", how: readers.CSV{Zone: "UTC"}, at: "2026-07-01",
			want: "07-01 00:00 hour 0 wednesday"},
		{zone: tokyo, how: readers.CSV{Zone: berlin, SetsZone: true}, at: "2026-07-01 20:00",
			want: evening, sets: berlin},
		{how: readers.CSV{Zone: berlin, SetsZone: true}, at: "2026-07-01T18:00:00Z", want: evening,
			sets: berlin},
		{zone: berlin, how: readers.CSV{Earlier: &dialects.Dialect{Zone: "UTC"}},
			at: "2026-07-01 18:00", want: evening, warns: "read as UTC (the --zone of an earlier import)"},

		{at: "2026-07-01 20:00", want: "07-01 20:00 hour 20 wednesday"},
		{at: "2026-07-01T20:00:00+02:00", want: evening},
		{at: "2026-07-01T18:00:00Z", want: "07-01 18:00 hour 18 wednesday", warns: "in UTC"},
	} {
		s, read := ordersWithTime(t, c.zone), ""
		describe := func(row schemas.Row) string {
			return fmt.Sprintf("%s hour %v %s", schemas.StoredTime(row[0]).Format("01-02 15:04"),
				row[4], s.Columns[5].Categories[int(row[5])])
		}
		got, err := c.how.Read(strings.NewReader(ordersFile(",", "at", c.at)), "f", s,
			func(_ int, row schemas.Row) error { read = describe(row); return nil })
		warned := strings.Join(got.Warnings, "\n")
		if err != nil || read != c.want || got.Zone != c.sets || !strings.Contains(warned, c.warns) ||
			c.warns == "" && strings.Contains(warned, "hours") {
			t.Errorf("%+v: read %s, zone %q, warnings %q, error %v", c, read, got.Zone, warned, err)
		}
		if c.how != (readers.CSV{}) {
			continue
		}
		rows, err := s.RowsFromInputs(1, func(yield func(string, []any) bool) { yield("at", []any{c.at}) })
		if err != nil || describe(rows[0]) != c.want {
			t.Errorf("%+v: a request gives %v, %v", c, rows, err)
		}
	}
}

func TestDraftGivesAnInstantOneHour(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ flag, layout, zone, note string }{
		{"Europe/Berlin", time.DateTime, "Europe/Berlin", ""},
		{"Europe/Berlin", time.DateOnly, "Europe/Berlin", ""},
		{"Local", time.DateTime, "UTC", "treated as UTC"},
		{"", time.DateTime, "UTC", "treated as UTC"},
		{"", time.DateOnly, "UTC", "treated as UTC"},
		{"", "2006-01-02T15:04:05+09:00", "+09:00", "guessed from the UTC offsets"},
		{"", time.RFC3339, "UTC", "in UTC, so hours"},
	} {
		file := "at,price,back\n"
		for i := range 60 {
			// daylight saving time starts within this range
			at := time.Date(2026, 3, 1, 1+23*i, 30, 0, 0, time.UTC)
			file += fmt.Sprintf("%s,%d,%v\n", at.Format(c.layout), i%7, i%3 == 0)
		}
		d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(file), "f",
			readers.CSV{Zone: c.flag})
		if err != nil {
			t.Fatal(err)
		}
		_, hasHour := d.Schema.Place("at_hour")
		if note := d.Notes["at"]; d.Schema.Zone() != c.zone || !strings.Contains(note, c.note) ||
			c.note == "" && note != "" || (hasHour > 0) == (c.layout == time.DateOnly) {
			t.Errorf("%+v: drafted %s with the note %q", c, d.Schema.Encode(), note)
		}
		rows, err := d.Schema.RowsFromInputs(2, func(yield func(string, []any) bool) {
			yield("at", []any{"2026-07-01T23:30:00Z", "2026-07-02T01:30:00+02:00"})
		})
		if err != nil || fmt.Sprint(rows[0]) != fmt.Sprint(rows[1]) {
			t.Errorf("%+v: one instant is read as %v, %v", c, rows, err)
		}
	}
	if err := ordersWithTime(t, "").WithZone("Europe/Berln").Validate(); err == nil {
		t.Error("a schema may have an unknown zone")
	}
}

func TestDraftGuessesAZoneFromAllOffsets(t *testing.T) {
	t.Parallel()
	for want, times := range map[string][]string{
		"Europe/Berlin":    {"2026-01-05T00:00:00+01:00"},
		"Europe/London":    {"2026-10-20T09:30:00+01:00", "2026-11-05T09:30:00+00:00"},
		"America/New_York": {"2026-07-05T09:30:00-04:00"},
		"Europe/Athens":    {"2026-07-05T09:30:00+03:00", "2026-01-05T09:30:00+02:00"},
		"+03:00":           {"2026-07-05T09:30:00+03:00"},
		"+01:00":           {"2026-07-05T09:30:00+01:00", "2026-01-05T09:30:00+01:00"},
		"+05:30":           {"2026-07-05T09:30:00+05:30", "2026-07-05T09:30:00Z"},
		"UTC":              {"2026-07-05T09:30:00+00:00"},
	} {
		file := "at,price,back\n"
		for i := range 60 {
			first, _ := time.Parse(time.RFC3339, times[i*len(times)/60])
			_, offset := first.Zone()
			at := first.In(time.FixedZone("", offset)).Add(time.Duration(i%30) * 3 * time.Hour)
			file += fmt.Sprintf("%s,%d,%v\n", at.Format(time.RFC3339), i%7, i%3 == 0)
		}
		d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(file), "f", readers.CSV{})
		if err != nil || d.Schema.Zone() != want {
			t.Errorf("%v: want %s, got %+v, %v", times, want, d, err)
		}
	}
}

// Validation files, replays and image imports all use Plain.
func TestPlainRowsKeepTheirHours(t *testing.T) {
	t.Parallel()
	read := func(s *schemas.Schema, file string, how readers.CSV) (got string) {
		_, err := readers.FormatCSV.Read(strings.NewReader(file), "f", s, how,
			func(_ int, row schemas.Row) error {
				got = fmt.Sprint(row)
				return nil
			})
		if err != nil {
			t.Errorf("%q: %v", file, err)
		}
		return got
	}
	for _, at := range []string{"2026-07-01T23:30:00.5+09:00", "2026-07-01T23:30:00Z", "16:30",
		"2026-07-01 23:30", "25/07/2026 23:30", "2026-07-01", "20260701", "1782948600", ""} {
		for _, zone := range []string{"", "Europe/Berlin"} {
			s := &schemas.Schema{Name: "z", Unit: "row", Label: "y", Columns: []schemas.Column{
				{Name: "at", Kind: schemas.Time, Zone: zone},
				{Name: "hour", Part: schemas.PartHour, Of: "at"},
				{Name: "y", Kind: schemas.Boolean}}}
			s.Complete()
			for _, growth := range []*growth.Growth{nil, growth.New(s)} {
				var plain strings.Builder
				file := "at,y\n" + at + ",true\n"
				_, _, err := readers.FormatCSV.Plain(strings.NewReader(file), "f", s,
					readers.CSV{Growth: growth}, &plain)
				got, want := read(s, plain.String(), readers.CSV{}), read(s, file, readers.CSV{})
				if err != nil || got != want {
					t.Errorf("%q in zone %q becomes %q: %s, want %s; %v", at, zone, &plain, got, want, err)
				}
			}
		}
	}
}

func TestParquetGivesItsZoneToASchemaWithoutOne(t *testing.T) {
	t.Parallel()
	s := &schemas.Schema{Name: "z", Unit: "row", Label: "y", Ignore: []string{"ids", "utc"},
		Columns: []schemas.Column{
			{Name: "tokyo", Kind: schemas.Time},
			{Name: "hour", Part: schemas.PartHour, Of: "tokyo"},
			{Name: "y", Kind: schemas.Boolean}}}
	s.Complete()
	for _, c := range []struct {
		zone, sets string
		hour       float64
		warns      string
	}{
		{"", "Asia/Tokyo", 8, ""}, {"Europe/Berlin", "Asia/Tokyo", 8, ""}, {"Europe/Berlin", "", 0, ""},
		{"", "", 23, "choir data schema --zone"}, // as stored by older versions
	} {
		how, hour := readers.CSV{Unlabelled: true, SetsZone: c.sets != ""}, -1.
		got, err := how.Read(bytes.NewReader(sample(t, "zone-polars.parquet")), "f", s.WithZone(c.zone),
			func(_ int, row schemas.Row) error { hour = row[1]; return nil })
		warned := strings.Join(got.Warnings, "\n")
		if err != nil || hour != c.hour || got.Zone != c.sets || !strings.Contains(warned, c.warns) ||
			c.warns == "" && strings.Contains(warned, "hours") {
			t.Errorf("%+v: hour %v, zone %q, warnings %q, error %v", c, hour, got.Zone, warned, err)
		}
	}
}

func TestARecalledZoneThatIsNotTheTablesDoesNotMakeATimeExact(t *testing.T) {
	t.Parallel()
	for recalled, want := range map[string]bool{"UTC": true, "Asia/Tokyo": false} {
		how := readers.CSV{Earlier: &dialects.Dialect{Zone: recalled}, Zoneless: new(bool)}
		_, err := how.Read(strings.NewReader(ordersFile(",", "at", "2026-07-01 18:00")), "f",
			ordersWithTime(t, "Asia/Tokyo"), func(int, schemas.Row) error { return nil })
		if err != nil || *how.Zoneless != want {
			t.Errorf("after --zone %s: zoneless is %v, error %v", recalled, *how.Zoneless, err)
		}
	}
}

func TestArrowsOtherNamesOfZones(t *testing.T) {
	t.Parallel()
	const want = "2026-03-03T23:00:00Z|2026-03-04T00:00:00+01:00|2026-03-03T18:00:00-05:00|" +
		"2026-03-03T23:00:00Z"
	if got, err := textsOf(stream(sample(t, "zone-names.parquet")),
		readers.CSV{}); err != nil || got[1] != want {
		t.Errorf("%q, %v", got, err)
	}
}
