package store

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// The ways in which a shop at +08:00 may write a time.
const (
	localForm  = time.DateTime
	offsetForm = time.RFC3339
)

// shopTime returns the time of a shop's row n. There is one row per hour.
func shopTime(n int) time.Time {
	return time.Date(2026, 2, 20, n, 0, 0, 0, time.FixedZone("", 8*60*60))
}

// shopTable is a kind of table that recognises its rows by their time.
type shopTable struct {
	schema func(*testing.T) *schemas.Schema
	header string
	values func(n int) string // what follows the time in row n
}

func columnsAfterTime(label, timeKeys, columns string) func(*testing.T) *schemas.Schema {
	return func(t *testing.T) *schemas.Schema {
		return nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"`+label+
			`","columns":[{"name":"at","kind":"time"`+timeKeys+`},`+columns+`]}`)
	}
}

var shopTables = map[string]shopTable{
	"sales": {columnsAfterTime("paid", "",
		`{"name":"price","kind":"numeric","max":999},{"name":"paid","kind":"boolean"}`),
		"at,price,paid\n", func(n int) string { return fmt.Sprint(100+n, ",true") }},
	"series": {columnsAfterTime("sold", `,"key":true`,
		`{"name":"shop","kind":"category","categories":["north","south"],"key":true},
		{"name":"sold","kind":"numeric","max":999}`),
		"at,shop,sold\n", func(n int) string { return fmt.Sprint("north,", 100+n) }},
	"baskets": {columnsAfterTime("item", "", `{"name":"who","kind":"id",`+hashedOwner+`},
		{"name":"item","kind":"id","min":1,"max":2,"categories":["a","b"]},
		{"name":"history","kind":"sequence","length":2,"max":2,"of":"item","by":"who"}`),
		"at,who,item\n", func(n int) string { return fmt.Sprint("u", n, ",a") }},
	"events": {func(*testing.T) *schemas.Schema { return eventSchema() }, eventHeader,
		func(n int) string { return fmt.Sprint("s", n, ",,view,a,") }},
}

// export returns rows `from` to `to`, whose times take turns in the given forms.
func (s shopTable) export(from, to int, forms ...string) string {
	text := s.header
	for n := from; n <= to; n++ {
		text += shopTime(n).Format(forms[n%len(forms)]) + "," + s.values(n) + "\n"
	}
	return text
}

func eachShopTable(t *testing.T, test func(*testing.T, shopTable, func() *eventTable)) {
	for name, s := range shopTables {
		t.Run(name, func(t *testing.T) {
			test(t, s, func() *eventTable { return newEventTable(t, s.schema(t)) })
		})
	}
}

// fileIn imports a file in a zone. Its declaration lifts the refusal for absent rows.
func (e *eventTable) fileIn(zone, text string) (Imported, error) {
	src := Source{Name: "next.csv", Exports: records.Orders}
	src.CSV.Zone = zone
	return e.Import(e.t.Context(), strings.NewReader(text), src)
}

func (e *eventTable) wantAdded(rows int, zone, text string) {
	e.t.Helper()
	if done, err := e.fileIn(zone, text); err != nil || done.Added != rows {
		e.t.Errorf("got %q, %v; want %d rows added", done, err, rows)
	}
}

func (e *eventTable) wantRefused(zone, text string, parts ...string) {
	e.t.Helper()
	if done, err := e.fileIn(zone, text); err == nil {
		e.t.Errorf("got %q, want a refusal", done)
	} else {
		nodetest.WantError(e.t, err, parts...)
	}
}

// dropClocks removes the records of zones that version 6 did not keep.
func (e *eventTable) dropClocks() {
	tx, err := e.table.Join(e.t.Context())
	must(e.t, err)
	defer tx.Abort()
	for _, old := range tx.Base().Imports {
		r := tx.EditImport(old.ID)
		r.Notes = nil
		r.Sourced = false
		r.ReadSettings = engine.ReadSettings{}
	}
	must(e.t, errors.Join(tx.Commit(), tx.Wait()))
}

func TestFilesWithAndWithoutOffsetsOverlap(t *testing.T) {
	eachShopTable(t, func(t *testing.T, s shopTable, newTable func() *eventTable) {
		e := newTable()
		e.file(s.export(0, 9, offsetForm))
		e.restart()
		e.wantRefused("", s.export(9, 12, localForm), "may repeat those of day.csv", "read in UTC")
		e.wantRefused("", s.export(0, 12, localForm), "8h later", "have an offset")
		e.wantAdded(3, "+08:00", s.export(9, 12, localForm))

		e = newTable()
		e.file(s.export(0, 9, localForm))
		e.wantRefused("", s.export(9, 12, offsetForm), "may repeat those of day.csv", "delete")
		e.wantRefused("", s.export(8, 9, offsetForm), "may repeat") // within the stored period
		_, err := e.Delete(e.List()[0].ID)
		must(t, err)
		e.wantAdded(10, "+08:00", s.export(0, 9, localForm))
		e.wantAdded(3, "", s.export(9, 12, offsetForm))
	})
}

func TestFilesThatMixBothFormsOverlap(t *testing.T) {
	eachShopTable(t, func(t *testing.T, s shopTable, newTable func() *eventTable) {
		first := s.export(0, 5, localForm, localForm, offsetForm)
		second := s.export(3, 7, localForm, localForm, localForm, localForm, localForm, localForm,
			offsetForm)
		e := newTable()
		e.file(first)
		e.wantRefused("", second, "may repeat those of day.csv")
		e = newTable()
		e.wantAdded(6, "+08:00", first)
		e.wantAdded(2, "", second)
	})
}

func TestWrongZoneDoesNotDoubleRows(t *testing.T) {
	eachShopTable(t, func(t *testing.T, s shopTable, newTable func() *eventTable) {
		e := newTable()
		e.file(s.export(0, 9, offsetForm))
		e.wantRefused("-08:00", s.export(9, 12, localForm), "may repeat", "read in -08:00")

		e = newTable()
		e.wantAdded(10, "+05:30", s.export(0, 9, localForm))
		e.wantRefused("", s.export(9, 12, offsetForm), "may repeat")
		e.wantRefused("", s.export(2, 12, localForm, offsetForm), "2h30m earlier")
		e.wantRefused("+08:00", s.export(9, 12, localForm), "were read in +05:30")

		e = newTable()
		e.post(s.export(0, 2, offsetForm))
		e.wantRefused("+07:00", s.export(0, 9, localForm), "may have been posted", "1h later")
		e.wantAdded(7, "+08:00", s.export(0, 9, localForm))
	})
}

func TestLocalTimesFromVersion6AreNotDoubled(t *testing.T) {
	eachShopTable(t, func(t *testing.T, s shopTable, newTable func() *eventTable) {
		e := newTable()
		e.post(s.export(0, 0, localForm))
		e.dropClocks()
		e.wantRefused("", s.export(0, 1, offsetForm), "version 6 did not record")

		e = newTable()
		e.file(s.export(0, 9, localForm))
		e.dropClocks()
		e.wantRefused("", s.export(7, 12, offsetForm), "8h earlier")
		e.wantAdded(3, "", s.export(7, 12, localForm))
	})
}

func TestLaterFeedbackDoesNotVouchForVersion6(t *testing.T) {
	s := shopTables["sales"]
	e := newEventTable(t, s.schema(t))
	for n, at := range []time.Time{shopTime(8), shopTime(1)} {
		e.dropClocks()
		arrived := eventNow.Add(time.Duration(n) * time.Hour)
		_, err := e.AddOutcomes([]Outcome{{ID: fmt.Sprint("p", n),
			Rows: []schemas.Row{{float64(at.Unix()), float64(100 + n), 1}}}}, false, arrived)
		must(t, err)
	}
	e.wantRefused("", s.export(0, 1, offsetForm), "1 row may have been posted", "version 6")
}

func TestRecurringValuesAreNoShift(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s := shopTables["series"]
	s.values = func(n int) string {
		if n%24 < 7 || n%24 > 19 {
			return "north,0"
		}
		return fmt.Sprint("north,", 5+random.IntN(10))
	}
	e := newEventTable(t, s.schema(t))
	for day := range 10 {
		e.wantAdded(24, "", s.export(24*day, 24*day+23, localForm))
	}
}

func TestShiftOfRecurringValuesIsFound(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	prices := make([]int, 72)
	for n := range prices {
		prices[n] = random.IntN(4)
	}
	s := shopTables["sales"]
	s.values = func(n int) string { return fmt.Sprint(prices[n], ",true") }
	e := newEventTable(t, s.schema(t))
	e.file(s.export(0, 47, offsetForm))
	e.wantRefused("", s.export(0, 71, localForm), "8h later")
}

// The exports gain offsets one night, and the zone of the earlier ones was right.
func TestRecurringValuesMayChangeTheirForm(t *testing.T) {
	s := shopTables["series"]
	s.values = func(n int) string { return fmt.Sprint("north,", max(0, 6-max(n%24-12, 12-n%24))) }
	e := newEventTable(t, s.schema(t))
	e.wantAdded(24, "+08:00", s.export(0, 23, localForm))
	e.wantAdded(24, "", s.export(24, 47, offsetForm))
}

// sendUndated reports an outcome for a prediction that had a price, but no time.
func (e *eventTable) sendUndated(predicted time.Time, price, paid float64) (Taken, error) {
	return e.AddOutcomes([]Outcome{{ID: fmt.Sprint("p", predicted.Unix()), Predicted: predicted.Unix(),
		Rows: []schemas.Row{{math.NaN(), price, paid}}}}, false, eventNow)
}

func TestUndatedFeedbackMeetsItsExport(t *testing.T) {
	predicted := time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)
	for _, sold := range []string{"2026-03-01", "2026-02-28", "2026-03-02", "2026-03-01T10:15:00Z",
		"2026-03-01 18:00", "2026-03-02 00:05"} {
		for _, exportFirst := range []bool{false, true} {
			e := timedSales(t, false)
			file := "id,at,price,paid\n1," + sold + ",3,true\n2," + sold + ",4,true\n"
			if exportFirst {
				e.file(file)
			}
			_, err := e.sendUndated(predicted, 3, 1)
			if exportFirst && !strings.HasPrefix(sold, "2026-03-01") {
				nodetest.WantError(t, err, "may belong to another prediction")
			} else {
				must(t, err)
			}
			e.restart()
			if !exportFirst {
				e.wantAdded(1, "", file)
			}
			rows := 0
			for _, imported := range e.List() {
				rows += imported.Rows
			}
			if rows != 2 {
				t.Errorf("sold %s, export first %t: %d rows, want 2", sold, exportFirst, rows)
			}
		}
	}
}

func TestUndatedFeedbackIsNotForAnEarlierSale(t *testing.T) {
	e := timedSales(t, false)
	e.file(strings.ReplaceAll(salesOn("", 1, 2), "2026-02-", "2026-03-0"))
	taken, err := e.sendUndated(eventNow.Add(time.Minute), 3, 0)
	if err != nil || len(taken.Added[0]) != 1 {
		t.Errorf("a prediction after the export: %+v, %v", taken, err)
	}
	if _, err := e.sendUndated(eventNow.Add(-time.Hour), 3, 0); !errors.Is(err, ErrAnswered) {
		t.Errorf("a prediction before the export: %v", err)
	}
}

func TestOutcomesOfOneRequestCorrectDifferentSales(t *testing.T) {
	e := timedSales(t, false)
	e.file("id,at,price,paid\n1,2026-03-01,3,true\n2,2026-03-01,3,true\n")
	row := schemas.Row{float64(eventNow.Unix() - 24*60*60), 3, 0}
	taken, err := e.AddOutcomes([]Outcome{{ID: "p/1", Rows: []schemas.Row{row}},
		{ID: "p/2", Rows: []schemas.Row{row}}}, true, eventNow)
	if err != nil || taken.Corrected != 2 {
		t.Errorf("got %+v, %v; want 2 corrections", taken, err)
	}
}

// The shop is at -08:00, so its evening is the next day in UTC.
func TestNightlyDatesAndFeedbackCountEachSaleOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	e := timedSales(t, false)
	for day := 20; day < 26; day++ {
		file := "id,at,price,paid\n"
		for hour := 9; hour < 19; hour++ {
			price := 1 + random.IntN(4)
			file += fmt.Sprintf("%d,2026-02-%d,%d,%t\n", hour, day, price, price%2 == 1)
			if hour%3 == 0 {
				predicted := time.Date(2026, 2, day, hour+8, 0, 0, 0, time.UTC)
				_, err := e.sendUndated(predicted, float64(price), float64(price%2))
				must(t, err)
			}
		}
		e.now = time.Date(2026, 2, day, 22+8, 0, 0, 0, time.UTC)
		e.file(file)
	}
	rows := 0
	for _, imported := range e.List() {
		rows += imported.Rows
	}
	if rows != 60 {
		t.Errorf("got %d rows, want 60", rows)
	}
}

func TestFeedbackFindsItsSaleOrNeedsATime(t *testing.T) {
	s := shopTables["sales"]
	e := newEventTable(t, s.schema(t))
	e.file(s.export(0, 2, offsetForm))
	send := func(id string, row schemas.Row, replace bool) (Taken, error) {
		return e.AddOutcomes([]Outcome{{ID: id, Rows: []schemas.Row{row}, Resent: true}}, replace,
			eventNow)
	}
	_, err := send("undated", schemas.Row{math.NaN(), 101, 1}, false)
	nodetest.WantError(t, err, "no longer cached", "include the input at")

	at := float64(shopTime(1).Unix() - 30)
	if taken, err := send("exported", schemas.Row{at, 101, 1}, false); err != nil ||
		len(taken.Added[0]) > 0 {
		t.Errorf("an exported sale: %+v, %v", taken, err)
	}
	if _, err := send("exported", schemas.Row{at, 101, 0}, false); !errors.Is(err, ErrAnswered) {
		t.Errorf("another outcome: %v", err)
	}
	if taken, err := send("exported", schemas.Row{at, 101, 0}, true); err != nil ||
		taken.Corrected != 1 || len(taken.Added[0]) > 0 {
		t.Errorf("its correction: %+v, %v", taken, err)
	}
	// Two predictions are two sales, and a correction needs no time.
	for _, id := range []string{"new", "twin"} {
		if taken, err := send(id, schemas.Row{at, 7, 1}, false); err != nil || len(taken.Added[0]) != 1 {
			t.Errorf("%s: %+v, %v", id, taken, err)
		}
	}
	undated := schemas.Row{math.NaN(), 7, 0}
	if taken, err := send("new", undated, true); err != nil || taken.Corrected != 1 {
		t.Errorf("an undated correction: %+v, %v", taken, err)
	}
}
