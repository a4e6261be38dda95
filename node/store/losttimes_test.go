package store

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
)

// timedSales returns an empty table whose files have the columns id, at, price and paid.
func timedSales(t *testing.T, keyed bool) *eventTable {
	id := `],"ignore":["id"]`
	if keyed {
		id = `,{"name":"id","kind":"key","key":true}]`
	}
	return newEventTable(t, nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"paid",
		"columns":[{"name":"at","kind":"time"},{"name":"price","kind":"numeric","max":9},
		{"name":"paid","kind":"boolean"}`+id+`}`))
}

// salesOn returns a file with five sales on each day of February. An H in `clock` is their hour.
func salesOn(clock string, days ...int) string {
	text := "id,at,price,paid\n"
	for _, day := range days {
		for n := 1; n <= 5; n++ {
			text += fmt.Sprintf("%d,2026-02-%d%s,%d,true\n", 10*day+n, day,
				strings.ReplaceAll(clock, "H", fmt.Sprint(10+n)), n)
		}
	}
	return text
}

func TestFileThatLostItsTimesOfDay(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		e := timedSales(t, keyed)
		e.file(salesOn(" H:30", 20))
		for _, file := range []string{salesOn("", 20), salesOn("", 21), salesOn(" 00:00:00", 20, 21)} {
			_, err := e.tryFile(file)
			nodetest.WantError(t, err, "no time of day, unlike those of earlier files")
		}
		e.file(salesOn("", 18, 19))   // older rows may never have had times
		e.file(salesOn(" 00:00", 21)) // one step of an hourly series

		e = timedSales(t, keyed)
		e.file(salesOn(" H:30", 20))
		src := Source{Name: "confirmed.csv"}
		src.CSV.AsIs = true
		_, err := e.Import(t.Context(), strings.NewReader(salesOn("", 21)), src)
		must(t, err)
		e.file(salesOn("", 22))
	}
}

func TestDatesDoNotDoublePostedRows(t *testing.T) {
	const posted = `{"id":201,"at":"2026-02-20T19:00:00Z","price":1,"paid":true}`
	e := timedSales(t, false)
	e.post(posted)
	_, err := e.tryFile(salesOn("", 20))
	nodetest.WantError(t, err, "1 row may have been posted", "no time of day")
	e.file(salesOn("", 21))

	e = timedSales(t, true)
	e.post(posted)
	if done := e.file(salesOn("", 20)); done.Added != 4 {
		t.Errorf("with a key: %s", done)
	}
}
