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
	e.wantAdded(4, "", salesOn("", 20))
	e.wantAdded(5, "", salesOn("", 21))

	e = newEventTable(t, eventSchema())
	e.post(eventHeader + "2026-02-20T19:00:00Z,s,,view,a,\n")
	e.wantRefused("", eventHeader+"2026-02-20,s,,view,a,\n", "1 event may have been posted",
		"no time of day")

	e = timedSales(t, true)
	e.post(posted)
	if done := e.file(salesOn("", 20)); done.Added != 4 {
		t.Errorf("with a key: %s", done)
	}
}

// viewsAt returns a log with one view at each time of 20 February.
func viewsAt(clocks ...string) string {
	text := eventHeader
	for n, clock := range clocks {
		text += fmt.Sprintf("2026-02-20%s,s%d,,view,a,\n", clock, n)
	}
	return text
}

func TestRoundedTimesDoNotDoubleEvents(t *testing.T) {
	exact := viewsAt(" 10:30:07", " 11:41:59", " 12:05:31", " 13:10:00")
	dates := viewsAt("", "", "", "")
	for name, c := range map[string]struct{ stored, file, want string }{
		"seconds lost":    {exact, viewsAt(" 10:30", " 11:41", " 12:05", " 13:10"), "no seconds"},
		"seconds gained":  {viewsAt(" 10:30", " 11:41", " 12:05", " 13:10"), exact, "no seconds"},
		"one time left":   {exact, viewsAt("", "", "", " 13:10:00", ""), "no time of day"},
		"times gained":    {dates, exact, "the stored times have no time of day"},
		"one stored time": {viewsAt(" 10:30", " 10:30"), dates, "no time of day"},
		"whole days": {exact + "2026-02-21 10:30:07,t,,view,a,\n", dates + "2026-02-21,t,,view,a,\n",
			"no time of day"},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEventTable(t, eventSchema())
			e.file(c.stored)
			e.wantRefused("", c.file, c.want)
		})
	}
}

func TestTimesMayReplaceOrFollowDates(t *testing.T) {
	e := timedSales(t, false)
	e.file(salesOn("", 20))
	e.wantAdded(5, "", salesOn(" H:30", 21))
	e.wantRefused("", salesOn(" H:30", 20), "the stored times have no time of day")
	done, err := e.Import(t.Context(), strings.NewReader(salesOn(" H:30", 20, 21)),
		Source{Name: "corrected.csv", Replace: true, Exports: ExportsComplete})
	if err != nil || done.Added != 5 || done.Removed != 5 {
		t.Errorf("a correction: %s, %v", done, err)
	}

	e = timedSales(t, false) // a stray time among dates
	e.file(salesOn("", 20) + "9,2026-02-20 10:30,9,true\n")
	e.wantAdded(5, "", salesOn("", 21))

	e = timedSales(t, false) // an hourly series that starts at midnight
	for _, clock := range []string{" 00:00", " 01:00", " 02:00"} {
		e.wantAdded(5, "", salesOn(clock, 20))
	}
}
