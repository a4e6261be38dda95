package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

func TestStoredTimesSayWhetherANumberIsASerialDate(t *testing.T) {
	const march = 1772323200 // 2026-03-01, or 46082
	for first, want := range map[string][]float64{
		"2026-02-28": {march - 86400, march, march + 43200},
		"7":          {7, 46082, 46082.5},
	} {
		e := newEventTable(t, eventSchema())
		e.file(eventHeader + first + ",s,,view,a,\n")
		e.restart()
		e.file(eventHeader + "46082,s,,view,b,\n")
		e.post(`{"at":46082.5,"session":"s","item":"c"}`)
		if _, times := e.read(); !slices.Equal(times, want) {
			t.Errorf("after %s: got %f, want %f", first, times, want)
		}
		if schemas.HasCounter(e.InputSchema()) != (first == "7") || schemas.HasCounter(e.Schema()) {
			t.Errorf("after %s: requests are read with %s", first, e.InputSchema().Encode())
		}
	}
}

func TestStoredSerialDatesAreRefusedUntilTheOwnerDecides(t *testing.T) {
	// Version 6 stored the serial date 46082 as that many seconds, which is 12:48:02.
	e := newEventTable(t, eventSchema())
	e.file(eventHeader + "1970-01-01T12:48:02Z,s,,view,a,\n")
	e.restart()
	for _, at := range []string{"46083", "2026-03-02"} {
		_, err := e.tryFile(eventHeader + at + ",s,,view,b,\n")
		if err == nil || !strings.Contains(err.Error(), "counter: true") {
			t.Errorf("%s: got %v", at, err)
		}
	}
	if _, err := e.tryPost(`{"at":46083,"session":"s","item":"b"}`, ""); err == nil {
		t.Error("a posted serial date is stored")
	}
	e.file(eventHeader + "12:48:03,s,,view,b,\n") // the stored times may also be times of day
	must(t, e.SetSchema(schemas.WithCounter(eventSchema())))
	e.file(eventHeader + "46084,s,,view,c,\n")
	if _, times := e.read(); !slices.Equal(times, []float64{46082, 46083, 46084}) {
		t.Errorf("got %f", times)
	}
}

func TestTableWithRowsKeepsItsTimeOfDay(t *testing.T) {
	schema := func(timeOfDay ...string) *schemas.Schema {
		s := eventSchema()
		s.Ignore = []string{"clock"}
		s.Columns[0].TimeOfDay = timeOfDay
		return s
	}
	const file = "clock," + eventHeader + "10:00,2026-03-01,s,,view,a,\n"
	e := newEventTable(t, schema("clock"))
	e.file(file)
	must(t, e.SetSchema(schema()))
	e.file(file + "11:00,2026-03-01,s,,view,b,\n")
	e.expect("ab")

	e = newEventTable(t, schema())
	e.file(file)
	if err := e.SetSchema(schema("clock")); err == nil {
		t.Error("the next export would store the event again")
	}
}

func TestNewestFirstLogGivesTheSameTable(t *testing.T) {
	// Each visit has one time, and repeats an item. The exports span blocks, overlap and cut visits.
	const events = 3*engine.MaxBlockRows + 2
	var lines []string
	for i := range events {
		lines = append(lines, fmt.Sprintf("%d,s%d,,view,%c,\n", 1772000000+i/4, i/4, "abac"[i%4]))
	}
	want := strings.Repeat("abac", events/4+1)[:events]
	export := func(from, to int) string {
		part := slices.Clone(lines[from:to])
		slices.Reverse(part)
		return eventHeader + strings.Join(part, "")
	}
	e := newEventTable(t, eventSchema())
	cut := 2*engine.MaxBlockRows + 1
	e.file(export(0, cut))
	e.file(export(100, events-12))
	e.post(export(events-12, events))
	if done := e.file(export(0, events)); done.Added != 0 {
		t.Errorf("the whole log: %s", done)
	}
	e.restart()
	if got, times := e.read(); got != want || !slices.IsSorted(times) {
		t.Errorf("got %d events that start with %.16s", len(got), got)
	}
}

func TestLaterFileGetsTheUnitOfTheStoredTimes(t *testing.T) {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "at", Kind: schemas.Time}, {Name: "x", Kind: schemas.Boolean},
		{Name: "y", Kind: schemas.Boolean}}}
	e := newEventTable(t, s)
	e.file("at,x,y\n1772000000000,0,1\n")
	e.file("at,x,y\n1772100000,0,1\n")
	sn := e.Snapshot()
	defer sn.Close()
	var times []float64
	must(t, sn.Scan(func(row schemas.Row, _ *Meta) error {
		times = append(times, row[0])
		return nil
	}))
	if !slices.Equal(times, []float64{1772000000000, 1772100000000}) {
		t.Errorf("got %f", times)
	}
}
