package readers_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestZonesAndWarningsOfTimes(t *testing.T) {
	s := &schemas.Schema{Label: "y", Columns: []schemas.Column{{Name: "at", Kind: schemas.Time},
		{Name: "y", Kind: schemas.Boolean}}}
	for _, c := range []struct{ zone, at, want string }{
		{"+08:00", "2020-03-05 00:30", "1583339400 [] <nil>"},
		{"+08:00", "2020-03-04 16:30 UTC", "1583339400 [] <nil>"},
		{"+08:00", "2020-03-04T17:30+01:00", "1583339400 [] <nil>"},
		{"Atlantis", "1", "expected a name"},
		{"", time.Now().UTC().Add(13 * time.Hour).Format(time.DateTime), " [] <nil>"},
		{"", time.Now().UTC().Add(15 * time.Hour).Format(time.DateTime), "in the future"},
		{"", "1583339400,1\n1583339401000", "1583339401 [] <nil>"},
		{"", "1583339400000,1\n2020-03-04 16:30:01", "1583339401000 [] <nil>"},
		{"", "1583339400,1\n20200305", "1583366400 [] <nil>"},
		{"", "20200304,1\n2020-03-05", "20200305 [] <nil>"},
		{"", "20200304,1\n2020-03-05 10:00", "use one format"},
	} {
		var at float64
		skipped, err := readers.CSV{Zone: c.zone}.Read(strings.NewReader("at,y\n"+c.at+",1\n"), "f",
			s, func(_ int, row schemas.Row) error { at = row[0]; return nil })
		if got := fmt.Sprintf("%.0f %v %v", at, skipped.Warnings, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// timeSchema returns a schema with the time column "at", further columns, and the label "y".
func timeSchema(at schemas.Column, further ...schemas.Column) *schemas.Schema {
	at.Name, at.Kind = "at", schemas.Time
	s := &schemas.Schema{Label: "y", Columns: slices.Concat([]schemas.Column{at}, further,
		[]schemas.Column{{Name: "y", Kind: schemas.Boolean}})}
	s.Complete()
	return s
}

func TestSerialDatesAreDates(t *testing.T) {
	hour := schemas.Column{Name: "hour", Part: schemas.PartHour, Of: "at"}
	for _, s := range []*schemas.Schema{timeSchema(schemas.Column{}),
		timeSchema(schemas.Column{Zone: "Asia/Shanghai"}, hour)} {
		for serial, date := range map[any]string{
			"46113": "2026-04-01", "46113,125": "2026-04-01 03:00", 46113.125: "2026-04-01 03:00",
			"46113.08333": "2026-04-01 02:00", "46113.00000579": "2026-04-01 00:00:00.5",
		} {
			rows, _, err := datatest.ReadAll(s, fmt.Sprintf("at,y\n\"%v\",0\n%s,0\n", serial, date))
			if err != nil || !slices.Equal(rows[0], rows[1]) {
				t.Fatalf("%v in a file: %v, %v", serial, rows, err)
			}
			asked, err := s.RowsFromInputs(1, maps.All(map[string][]any{"at": {serial}}))
			if err != nil || !slices.Equal(asked[0], rows[1]) {
				t.Errorf("%v in a request: %v, %v; want %v", serial, asked, err, rows[1])
			}
		}
	}
}

func TestCounterHasNoSerialDates(t *testing.T) {
	const file = "at,y\n19999,0\n20000,0\n"
	rows, _, err := datatest.ReadAll(timeSchema(schemas.Column{Counter: true}), file)
	if err != nil || rows[1][0] != 20000 {
		t.Errorf("%v, %v", rows, err)
	}
	_, _, err = datatest.ReadAll(timeSchema(schemas.Column{}), file)
	if err == nil || !strings.Contains(err.Error(), "set counter: true") {
		t.Errorf("without the key: %v", err)
	}
}

// Noon is stored as 43200, which must not come back as a serial date.
func TestTimeOfDaySurvivesPlain(t *testing.T) {
	s := timeSchema(schemas.Column{})
	var plain strings.Builder
	_, _, err := readers.FormatCSV.Plain(strings.NewReader("at,y\n12:00,0\n01:00,0\n"), "f", s,
		readers.CSV{}, &plain)
	rows, _, again := datatest.ReadAll(s, plain.String())
	if err != nil || again != nil || rows[0][0] != 43200 {
		t.Errorf("%v, %v, %v", rows, err, again)
	}
}

func TestDateAndTimeOfDayJoin(t *testing.T) {
	s := timeSchema(schemas.Column{TimeOfDay: []string{"clock", "Uhrzeit"}},
		schemas.Column{Name: "hour", Part: schemas.PartHour, Of: "at"})
	want, _, _ := datatest.ReadAll(s, "at,y\n2026-04-21 15:00,0\n")
	for _, c := range [][2]string{
		{"2026-04-21", "15:00"}, {"21.04.2026", "15:00:00"}, {"April 21 2026", "3:00 PM"},
		{"20260421", "15:00"}, {"46133", "0.625"}, {"2026-04-21 00:00:00", "15:00"},
		{"2026-04-21T00:00:00Z", "15:00"}, {"2026-04-21 15:00", ""}, {"2026-04-21 15:00", "15:00"},
	} {
		for _, file := range []string{fmt.Sprintf("Clock,y,at\n%s,0,%s\n", c[1], c[0]),
			fmt.Sprintf(`{"at":%q,"clock":%q,"y":false}`, c[0], c[1])} {
			rows, err := datatest.RowsOf(strings.NewReader(file), s, readers.CSV{})
			if err != nil || !slices.Equal(rows[0], want[0]) {
				t.Errorf("%s: %v, %v; want %v", file, rows, err, want)
			}
			_, err = readers.Format("").ReadForScoring(strings.NewReader(file), "f", s, readers.CSV{},
				&readers.Scoring{}, func(_ int, row schemas.Row) error {
					rows = []schemas.Row{row}
					return nil
				})
			if err != nil || !slices.Equal(rows[0][:2], want[0][:2]) {
				t.Errorf("scoring %s: %v, %v; want %v", file, rows, err, want)
			}
		}
	}
	for _, name := range []string{"clock", "Clock", "Uhrzeit"} {
		asked, err := s.RowsFromInputs(1,
			maps.All(map[string][]any{"at": {"2026-04-21"}, name: {"15:00"}}))
		if err != nil || !slices.Equal(asked[0], want[0]) {
			t.Errorf("%s in a request: %v, %v; want %v", name, asked, err, want)
		}
		rows, _, err := datatest.ReadAll(s, name+",at,y\n15:00,2026-04-21,0\n")
		if err != nil || !slices.Equal(rows[0], want[0]) {
			t.Errorf("%s in a file: %v, %v; want %v", name, rows, err, want)
		}
	}
	for file, want := range map[string]string{
		"at,y\n2026-04-21,0\n":             `column "clock" is missing`,
		`{"at":"2026-04-21","y":false}`:    `column "clock" is missing`,
		"at,clock,y\n2026-04-21,32:44,0\n": "nor a time",
	} {
		_, err := datatest.RowsOf(strings.NewReader(file), s, readers.CSV{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", file, err, want)
		}
	}
}

func TestHistoriesOfANewestFirstFile(t *testing.T) {
	s := timeSchema(schemas.Column{}, schemas.Column{Name: "who", Kind: schemas.ID, Min: 1, Max: 9},
		schemas.Column{Name: "item", Kind: schemas.ID, Min: 1, Max: 9},
		schemas.Column{Name: "seen", Kind: schemas.Sequence, Length: 1, Max: 9, Of: "item", By: "who"})
	want, _, _ := datatest.ReadAll(s, "at,who,item,y\n1,1,1,1\n1,1,2,1\n2,2,3,1\n2,2,4,1\n")
	got, _, err := datatest.ReadAll(s, "at,who,item,y\n2,2,4,1\n2,2,3,1\n1,1,2,1\n1,1,1,1\n")
	if err != nil || !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
