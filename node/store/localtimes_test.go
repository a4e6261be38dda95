package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node/internal/nodetest"
)

// sendSale reports the outcome of a shop's row n, and returns the number of rows that this adds.
func (e *eventTable) sendSale(n int, at int64, o Outcome) int {
	e.t.Helper()
	o.ID = fmt.Sprint("p", n)
	o.Rows = []schemas.Row{{float64(at), float64(100 + n), 1}}
	taken, err := e.AddOutcomes([]Outcome{o}, false, eventNow)
	must(e.t, err)
	return len(taken.Added[0])
}

func TestFeedbackFindsASaleWithALocalTime(t *testing.T) {
	const east = 8 * 60 * 60
	s := shopTables["sales"]
	for name, c := range map[string]struct {
		form, fileZone, tableZone string
		version6                  bool
		offset                    int32
		late                      int64 // seconds between the sale and the feedback's time
		added                     int
	}{
		"offset":             {form: localForm, offset: east},
		"clocks differ":      {form: localForm, offset: east, late: 90},
		"version 6":          {form: localForm, offset: east, version6: true},
		"zone set later":     {form: localForm, tableZone: "+08:00"},
		"another sale":       {form: localForm, offset: east, late: 1800, added: 1},
		"export in UTC":      {form: localForm, offset: east, late: east},
		"UTC was confirmed":  {form: localForm, fileZone: "UTC", offset: east, added: 1},
		"export had offsets": {form: offsetForm, offset: east, late: -east, added: 1},
	} {
		e := newEventTable(t, s.schema(t))
		e.wantAdded(3, c.fileZone, s.export(0, 2, c.form))
		if c.version6 {
			e.dropClocks()
		}
		if c.tableZone != "" {
			must(t, e.SetSchema(s.schema(t).WithZone(c.tableZone)))
		}
		added := e.sendSale(1, shopTime(1).Unix()+c.late, Outcome{Offsets: [2]int32{c.offset, c.offset}})
		if added != c.added {
			t.Errorf("%s: %d rows added, want %d", name, added, c.added)
		}
	}
}

func TestHintEndsTheRefusalsOfOffsets(t *testing.T) {
	s := shopTables["sales"]
	for _, n := range []int{5, 11} { // feedback that was exported, or not yet
		e := newEventTable(t, s.schema(t))
		e.sendSale(n, shopTime(n).Unix()+8*60*60, Outcome{Zoneless: true})
		e.file(s.export(0, 9, localForm))
		e.wantRefused("", s.export(3, 12, offsetForm), "export local times", "choir data schema --zone")

		must(t, e.SetSchema(s.schema(t).WithZone("+08:00")))
		for _, imported := range e.List() {
			_, err := e.Delete(imported.ID)
			must(t, err)
		}
		e.wantAdded(10, "", s.export(0, 9, localForm))
		e.wantAdded(3, "", s.export(3, 12, offsetForm))
		e.sendSale(13, shopTime(13).Unix(), Outcome{Zoneless: true})
		e.wantAdded(1, "", s.export(6, 14, offsetForm))
	}
}

func TestHintReplacesTimesThatLostPrecision(t *testing.T) {
	for _, clock := range []string{" H:30", ""} {
		e := timedSales(t, false)
		e.file(salesOn(" H:30:17", 20, 21, 22))
		_, err := e.tryFile(salesOn(clock, 21, 22, 23))
		nodetest.WantError(t, err, "pass --replace once")
		hinted, ok := errors.AsType[*usererr.Hinted](err)
		if !ok || !strings.Contains(hinted.Hint, "advice above") {
			t.Errorf("clock %q: the command would advise only --as-is", clock)
		}
		src := Source{Name: "coarse.csv", Replace: true}
		src.CSV.AsIs = strings.Contains(err.Error(), "--as-is")
		done, err := e.Import(t.Context(), strings.NewReader(salesOn(clock, 21, 22, 23)), src)
		if err != nil || done.Added != 15 || done.Removed != 10 {
			t.Errorf("clock %q: %s, %v", clock, done, err)
		}
		e.wantAdded(5, "", salesOn(clock, 22, 23, 24))
	}

	// Under this declaration, --replace would remove nothing.
	e := timedSales(t, false)
	_, err := e.Import(t.Context(), strings.NewReader(salesOn(" H:30:17", 20)),
		Source{Name: "new.csv", Exports: records.Rows})
	must(t, err)
	_, err = e.tryFile(salesOn(" H:30", 20))
	nodetest.WantError(t, err, "delete the earlier imports")
}
