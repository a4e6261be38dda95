package readers_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
)

func TestZoneless(t *testing.T) {
	for want, texts := range map[bool][]string{
		true: {"2020-03-04", "2020-03-04 16:30", "2020-03-04T16:30:05.25", "2020/3/4", "04-MAR-2020",
			"March 4, 2020 4:30 PM", "2020年3月4日 16时30分", "Sun, 18 Jul, 2021, 10:38 pm IST"},
		false: {"", "1583339400", "soon", "2020-03-04T16:30:00Z", "2020-03-04t16:30:00z",
			"2020-03-04 16:30 UTC", "2020-03-04 16:30:00+00:00", "2020-03-04 16:30:00 -0700",
			"Wed, 4 Mar 2020 16:30:00 GMT", "2020/3/4 16:30 +08"},
	} {
		for _, text := range texts {
			if schemas.Zoneless(text) != want {
				t.Errorf("%q: want %v", text, want)
			}
		}
	}
}

// zonesOf reads a file, and returns for each row whether its time is zoneless.
func zonesOf(t *testing.T, file []byte, s *schemas.Schema, how readers.CSV) (all []bool) {
	t.Helper()
	how.Zoneless = new(bool)
	_, err := readers.Format("").Read(bytes.NewReader(file), "rows", s, how,
		func(int, schemas.Row) error {
			all = append(all, *how.Zoneless)
			return nil
		})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestGatheredRowsKeepTheirZones(t *testing.T) {
	s := (&samples.Purchases{Items: []string{"a"}}).Schema(2)
	file := []byte(`[{"customer":1,"item":1,"order":"2020-03-06 10:00"},
		{"customer":1,"item":1,"order":"2020-03-05T10:00:00Z"},{"customer":1,"item":1,"order":"2020-03-04"},
		{"customer":1,"item":1,"order":"2020-03-07T10:00:00Z"}]`)
	for zone, want := range map[string]string{"": "[true false true false]",
		"+08:00": "[false false false false]"} {
		if got := fmt.Sprint(zonesOf(t, file, s, readers.CSV{Zone: zone})); got != want {
			t.Errorf("zone %q: %s, want %s", zone, got, want)
		}
	}
}

func TestTypedFilesSayWhetherTimesHaveAZone(t *testing.T) {
	timed := &schemas.Schema{Name: "s", Unit: "u", Label: "paid", Ignore: []string{"id"},
		Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time}, {Name: "hour", Part: "hour", Of: "at"},
			{Name: "paid", Kind: schemas.Boolean}}}
	timed.Complete()
	sheet := datatest.Workbook(t, zip.Store, `<row><c t="str"><v>at</v></c><c t="str"><v>paid</v></c></row>`+
		`<row><c s="1"><v>43894.5</v></c><c t="b"><v>1</v></c></row>`, "",
		`<cellXfs><xf numFmtId="0"/><xf numFmtId="22"/></cellXfs>`)
	got := fmt.Sprint(zonesOf(t, sheet, timed, readers.CSV{}),
		zonesOf(t, sample(t, "int96.parquet"), timed, readers.CSV{Unlabelled: true}),
		zonesOf(t, sample(t, "zone.parquet"), timed, readers.CSV{}))
	if want := "[true] [true] [false]"; got != want {
		t.Errorf("a workbook, INT96 and a timestamp with a zone: %s, want %s", got, want)
	}
}

func TestZoneAbbreviationsMustAgree(t *testing.T) {
	for _, c := range []struct{ column, flag, first, second, want string }{
		{"", "", "EST", "EST", "rows:2: the times are in EST, and such abbreviations are ambiguous"},
		{"UTC", "", "CET", "cest", "rows:2: the times are in CET, and such"},
		{"", "", "GMT", "BST", "rows:3: the times are in BST, and such"},
		{"UTC", "UTC", "CET", "cest", ""},
		{"Europe/London", "", "GMT", "BST", ""},
		{"", "-05:00", "EST", "EDT", "rows:3: the times are in both EST and EDT, but would all"},
		{"Asia/Kolkata", "", "IST", "IST", ""},
		{"Asia/Singapore", "", "SGT", "SGT", ""},
		{"Europe/Berlin", "America/New_York", "EST", "EDT", ""},
		{"", "UTC", "EST", "PST", "rows:3: the times are in both EST and PST"},
		{"Europe/Berlin", "", "EST", "EST", "rows:2: the times are in EST, but would be read"},
	} {
		s := &schemas.Schema{Name: "s", Unit: "u", Label: "paid", Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, Zone: c.column},
			{Name: "paid", Kind: schemas.Boolean}}}
		s.Complete()
		file := fmt.Sprintf("at,paid\n2020-03-04 16:30 %s,1\n2020-07-04 16:30 %s,0\n",
			c.first, c.second)
		for _, asIs := range []bool{false, true} {
			_, err := readers.Format("").Read(strings.NewReader(file), "rows", s,
				readers.CSV{Zone: c.flag, AsIs: asIs}, func(int, schemas.Row) error { return nil })
			if refused := c.want != "" && !asIs; refused != (err != nil) ||
				refused && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v, as is %v: %v", c, asIs, err)
			}
		}
	}
}

func TestAbbreviationDecidesTheRepeatedHour(t *testing.T) {
	for zone, c := range map[string]struct{ clock, summer, winter, want string }{
		"America/New_York": {"2025-11-02 01:30", "EDT", "EST", "05:30 06:30 "},
		"Europe/Berlin":    {"2025-10-26 02:30", "CEST", "CET", "00:30 01:30 "},
	} {
		s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"y","columns":[{"name":"at",
			"kind":"time","zone":"`+zone+`"},{"name":"z","kind":"boolean"},
			{"name":"y","kind":"boolean"}]}`)
		file := fmt.Sprintf("at,z,y\n%s %s,1,1\n%[1]s %[3]s,0,0\n", c.clock, c.summer, c.winter)
		got := ""
		_, err := readers.CSV{}.Read(strings.NewReader(file), "f", s,
			func(_ int, row schemas.Row) error {
				got += time.Unix(int64(row[0]), 0).UTC().Format("15:04 ")
				return nil
			})
		if err != nil || got != c.want {
			t.Errorf("%s: got %s, want %s; %v", zone, got, c.want, err)
		}
	}
}

// An erasure must not take such a time for a later one than it is.
func TestAbbreviatedTimeIsNotUTC(t *testing.T) {
	s := (&samples.Purchases{Items: []string{"a"}}).Schema(2)
	file := []byte(`[{"customer":1,"item":1,"order":"2020-03-06 10:00 CET"}]`)
	if got := zonesOf(t, file, s, readers.CSV{Zone: "UTC"}); !got[0] {
		t.Error("the time counts as exact")
	}
}
