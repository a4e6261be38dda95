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
	if _, err := send("exported", schemas.Row{at, 101, 1}, false); !errors.Is(err, ErrAnswered) {
		t.Errorf("an exported sale: %v", err)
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
	if taken, err := send("new", schemas.Row{math.NaN(), 7, 0}, true); err != nil || taken.Corrected != 1 {
		t.Errorf("an undated correction: %+v, %v", taken, err)
	}
}
