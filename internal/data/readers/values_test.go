package readers_test

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestAmounts(t *testing.T) {
	const column = `{"name":"x","kind":"numeric","min":-1e6,"max":1e6}`
	for text, want := range map[string]float64{
		"$2.39 ": 2.39, "¥12.00": 12, "12%": 12, "-$5": -5, "$-5": -5, "($5.50)": -5.5, "$.5": .5,
		"$1,249": 1249, "R$ 1.249,50": 1249.5, "12.5 EUR": 12.5, "30元": 30, "Rs. 40": 40,
	} {
		if row, err := datatest.ReadColumn(t, column, readers.CSV{},
			text); err != nil || row[0] != want {
			t.Errorf("%s: %v, %v", text, row, err)
		}
	}
	for _, values := range [][]string{
		{"$"}, {"$5%"}, {"5 kg"}, {"$5-10"}, {"(5)"}, {"-$-5"}, {"1,249 €"}, {"$5", "5 €"},
	} {
		if row, err := datatest.ReadColumn(t, column, readers.CSV{}, values...); err == nil {
			t.Errorf("%q is read as %v", values, row)
		}
	}
	s := datatest.SchemaOf(t, salesSchema)
	if rows, err := s.RowsFromInputs(1, maps.All(map[string][]any{"price": {"$2.39"}})); err != nil ||
		rows[0][2] != 2.39 {
		t.Errorf("in a prediction: %v, %v", rows, err)
	}
}

func TestTimeFormats(t *testing.T) {
	const column = `{"name":"x","kind":"time"},{"name":"z","kind":"boolean"}`
	read := func(how readers.CSV, values ...string) string {
		s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"y","columns":[`+column+
			`,{"name":"y","kind":"boolean"}]}`)
		got := ""
		_, err := how.Read(strings.NewReader("x;z;y\n"+strings.Join(values, ";;1\n")+";;1\n"), "f", s,
			func(_ int, row schemas.Row) error {
				got = time.Unix(int64(row[0]), 0).UTC().Format("2006-01-02 15:04")
				return nil
			})
		if err != nil {
			return "refused"
		}
		return got
	}
	for want, texts := range map[string][]string{
		"2020-03-04 16:30": {"2020/3/4 16:30", "2020年3月4日 16:30", "2020年3月4日16时30分",
			"2020/3/4 下午4:30", "2020-03-04 4:30 PM", "2020.3.4 4:30:00pm", "March 4, 2020 4:30 PM",
			"Wed, 04 Mar 2020 17:30:00 +0100", "Wed, 4 Mar, 2020, 4:30 pm IST", "2020-03-04 16:30:00 CEST"},
		"2020-03-04 00:00": {"2020年3月4日", "04-Mar-2020", "4-Mar-20", "2020-03-04 12:00 AM"},
		"2014-12-06 02:00": {"2014-12-06 02"},
		"2015-07-21 00:00": {"21-07-2015", "7/21/15"},
		"2015-02-24 11:35": {"24-02-2015 11.35", "24.02.2015 11.35.20", "2015-02-24 11.35 AM"},
		"1970-01-01 16:30": {"4:30 PM", "16:30"},
		"refused": {"2020/2/30", "2020/13/4", "2020-03-04 14:30 PM", "2020-03-045", "4 Foo 2020",
			"3/4/20", "21/03/15", "25:30", "2020-03-04 16:61", "4 Mar 2020 16:30 ABOUT", "16:30 TEST",
			"4 Mar 2020 IST", "24-02-2015 11.75"},
	} {
		for _, text := range texts {
			var how readers.CSV
			if schemas.ZoneAbbreviation(text) != "" {
				how.Zone = "UTC"
			}
			if got := read(how, text); got != want {
				t.Errorf("%s: %s, want %s", text, got, want)
			}
		}
	}
	for want, got := range map[string]string{
		"2020-03-04 16:30": read(readers.CSV{Dates: schemas.DatesMonthFirst}, "3/4/20 4:30 PM"),
		"2015-07-05 00:00": read(readers.CSV{}, "04-07-2015", "21-07-2015", "05-07-2015"),
		"refused":          read(readers.CSV{}, "21-07-2015", "07-21-2015"),
	} {
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// A time without a date, or one that is missing from a JSON object, must not get a default weekday
// such as Thursday or Monday.
func TestPartsOfMissingTimes(t *testing.T) {
	s := &schemas.Schema{Name: "s", Unit: "u", Label: "y",
		Columns: []schemas.Column{{Name: "x", Kind: schemas.Time},
			{Name: "day", Part: schemas.PartWeekday, Of: "x"}, {Name: "y", Kind: schemas.Boolean}}}
	s.Complete()
	if _, _, err := datatest.ReadAll(s, "x,y\n16:30,1\n"); err == nil ||
		!strings.Contains(err.Error(), "has no date, so the weekday cannot be derived") {
		t.Error(err)
	}
	if _, err := readers.ReadJSONL(strings.NewReader(`{"y":1}`+"\n"+`{"x":null,"y":1}`), "f", s, 0,
		func(line int, row schemas.Row) error {
			if !math.IsNaN(row[1]) {
				t.Errorf("line %d: %v", line, row)
			}
			return nil
		}); err != nil {
		t.Error(err)
	}
}

func TestHeaderInAnotherCase(t *testing.T) {
	s := datatest.SchemaOf(t, salesSchema)
	want, _, _ := datatest.ReadAll(s, sales)
	header, rows, _ := strings.Cut(sales, "\n")
	capitals := strings.ToUpper(header) + "\n"
	for _, text := range []string{capitals + rows, capitals + sales} {
		if got, _, err := datatest.ReadAll(s, text); err != nil || !slices.EqualFunc(got, want,
			datatest.Equal) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
