package store

import (
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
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

func TestTableWithRowsKeepsItsTimeOfDay(t *testing.T) {
	schema := func(timeOfDay string) *schemas.Schema {
		s := eventSchema()
		s.Ignore = []string{"clock"}
		s.Columns[0].TimeOfDay = timeOfDay
		return s
	}
	const file = "clock," + eventHeader + "10:00,2026-03-01,s,,view,a,\n"
	e := newEventTable(t, schema("clock"))
	e.file(file)
	must(t, e.SetSchema(schema("")))
	e.file(file + "11:00,2026-03-01,s,,view,b,\n")
	e.expect("ab")

	e = newEventTable(t, schema(""))
	e.file(file)
	if err := e.SetSchema(schema("clock")); err == nil {
		t.Error("the next export would store the event again")
	}
}
