package store

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

const eventHeader = "at,session,user,kind,item,term\n"

// eventSchema returns an event log without the named columns.
func eventSchema(without ...string) *schemas.Schema {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "item", Grow: true, Baskets: true,
		Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "session", Session: true},
			{Name: "user", Owner: true},
			{Name: "kind", Event: true, Categories: []string{"view", "cart"}},
			{Name: "item", Kind: schemas.ID, Categories: []string{"a", "b", "c"}},
			{Name: "term", Search: true},
			{Name: "history", Kind: schemas.Sequence, Length: 2, Max: 3, Of: "item", By: "session"},
		}}
	if slices.Contains(without, "session") {
		s.Columns[6].By, s.Columns[2].Required = "user", true
	}
	s.Columns = slices.DeleteFunc(s.Columns,
		func(c schemas.Column) bool { return slices.Contains(without, c.Name) })
	s.Complete()
	return s
}

// eventTable is an event log on a node whose clock stands still.
type eventTable struct {
	*Store
	t   testing.TB
	dir string
	now time.Time // the clock; eventNow if zero
}

var eventNow = time.Date(2026, 3, 2, 12, 0, 0, 250e6, time.UTC)

func newEventTable(t testing.TB, schema *schemas.Schema) *eventTable {
	t.Helper()
	e := &eventTable{t: t, dir: t.TempDir()}
	e.open()
	if err := e.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	return e
}

func (e *eventTable) open() {
	key, now := dataKey(e.t, e.dir), func() time.Time { return cmp.Or(e.now, eventNow) }
	s, err := open(e.dir, engine.Config{Key: key, Now: now}, table.NewPolicy(e.dir, key), nil)
	must(e.t, err)
	e.Store = s
	e.t.Cleanup(func() { _ = s.Close() })
}

func (e *eventTable) restart() {
	if err := e.Close(); err != nil {
		e.t.Fatal(err)
	}
	e.open()
}

func (e *eventTable) tryFile(text string) (Imported, error) {
	return e.Import(e.t.Context(), strings.NewReader(text), Source{Name: "day.csv"})
}

func (e *eventTable) file(text string) Imported {
	e.t.Helper()
	done, err := e.tryFile(text)
	must(e.t, err)
	return done
}

func (e *eventTable) tryPost(body, token string) (Appended, error) {
	src := Source{Name: "http", Unrelated: strings.HasPrefix(body, "{")}
	return e.Append(e.t.Context(), strings.NewReader(body), src, token)
}

func (e *eventTable) post(body string) Appended {
	e.t.Helper()
	done, err := e.tryPost(body, "")
	if err != nil {
		e.t.Fatal(err)
	}
	return done
}

// read returns the stored events in order, as their items, with ? for a search.
func (e *eventTable) read() (items string, times []float64) {
	sn := e.Snapshot()
	defer sn.Close()
	s := sn.Schema()
	at := schemas.EventPlaces(s)
	err := sn.Scan(func(row schemas.Row, _ *Meta) error {
		if id := row[at.Item]; !math.IsNaN(id) {
			items += s.LabelColumn().Categories[int(id)-1]
		}
		if len(at.Words(row)) > 0 {
			items += "?"
		}
		times = append(times, row[at.Time])
		return nil
	})
	if err != nil {
		e.t.Fatal(err)
	}
	return items, times
}

func (e *eventTable) expect(want string) {
	e.t.Helper()
	if got, _ := e.read(); got != want {
		e.t.Errorf("stored events: got %q, want %q", got, want)
	}
}

func TestFileStoresGuestsAndSearches(t *testing.T) {
	for _, grow := range []bool{true, false} {
		schema := eventSchema()
		schema.Grow = grow
		e := newEventTable(t, schema)
		done := e.file(eventHeader + "1,s,,view,c,\n1,s,NA,,,glass vase\n1,,u,view,a,NULL\n" +
			"1,s,u,cart,b,花瓶\n1,s,u,view,,\n1,,,view,a,\n1,NA,,view,a,\n")
		const want = "4 rows added, 1 row without an item or a search term skipped, 2 rows without a " +
			"session or a customer skipped"
		if !strings.HasSuffix(done.String(), want) {
			t.Errorf("got %q", done)
		}
		e.restart()
		e.expect("c?ab?")
		if _, err := e.tryFile(eventHeader + ",s,,view,a,\n"); err == nil {
			t.Error("a file's event needs no time")
		}
	}
}

func TestSearchForAMarkerIsASearch(t *testing.T) {
	e := newEventTable(t, eventSchema())
	e.file(eventHeader + "1,s,,,,na\n2,s,,,,NULL\n3,s,,view,a,none\n" +
		"4,s,,view,b,NA\n5,s,,view,NA,NA\n6,s,,view,c,null\n")
	e.expect("??a?bc")
	for _, term := range []string{"na", "None", "null"} {
		e.post(`{"session":"s","term":"` + term + `"}`)
	}
	e.post("session,term\ns,null\n")
	e.expect("??a?bc????")
}

func TestPostedEventsOmitKeys(t *testing.T) {
	e := newEventTable(t, eventSchema())
	for _, body := range []string{
		`{"session":"s","item":"a"}`, `{"user":"u","term":"vase"}`, `{"session":7,"term":4006381}`,
		`{"session":"1772452800000000000","user":null,"kind":"wish","item":"d","term":null,"at":null}`,
		"session,item\ns,b\n", "session,term\ns,total\n",
	} {
		if done := e.post(body); done.Added != 1 || done.Skipped.Warnings != nil {
			t.Errorf("%s: %+v", body, done)
		}
	}
	e.expect("a??db?")
	if kinds := schemas.EventColumn(e.Schema()).Categories; !slices.Contains(kinds, "wish") {
		t.Errorf("kinds: %q", kinds)
	}
}

func TestIncompletePostedEventIsAnError(t *testing.T) {
	for _, c := range []struct{ without, body, want string }{
		{"", `{"item":"a"}`, "set session or user"},
		{"", `{"session":"s","kind":"view","term":" "}`, "set item or term"},
		{"", `{"sid":"s","item":"a"}`, `no column "sid"`},
		{"", `{"session":"s","item":"a"}` + "\n" + `{"session":"s","item":"NULL"}`, "http:2:"},
		{"session", `{"user":"","item":"a"}`, "set user"},
		{"user", "session,item\n,a\n", "set session"},
		{"term", `{"session":"s"}`, "set item"},
	} {
		e := newEventTable(t, eventSchema(c.without))
		_, err := e.tryPost(c.body, "")
		if !errors.Is(err, validate.ErrIncompleteEvent) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.body, err, c.want)
		}
		e.expect("")
	}
}

func TestPostedEventGetsTheNodesTime(t *testing.T) {
	now := float64(eventNow.UnixMilli()) / 1e3
	for _, c := range []struct {
		name, stored string
		want         float64
	}{
		{"empty table", "", now},
		{"dates", "2026-03-01 10:00:00", now},
		{"milliseconds", "1772300000000", now * 1e3},
		{"nanoseconds", "1772300000000000000", now * 1e9},
		{"digits", "20260301100000", 20260302120000},
		{"local time ahead", "2026-03-02 20:00:00", now - .25 + 8*3600},
		{"all in the future", "2030-01-01 00:00:00", 1893456000},
		{"one mistyped year", "2026-03-01 10:00:00,x,,view,a,\n2062-03-01 10:00:00", now},
	} {
		e := newEventTable(t, eventSchema())
		if c.stored != "" {
			e.file(eventHeader + c.stored + ",s,,view,a,\n")
			e.restart()
		}
		const view = `{"session":"s","item":"b"}` + "\n"
		e.post(view + view)
		e.restart()
		e.post(view + view) // not a retry
		_, times := e.read()
		posted := times[max(len(times)-4, 0):]
		increasing := slices.IsSorted(posted) && len(slices.Compact(slices.Clone(posted))) == 4
		last := c.stored == "" || posted[0] > times[0]
		if !increasing || !last || math.Abs(posted[0]/c.want-1) > 1e-14 {
			t.Errorf("%s: got %f, want four increasing times from %f", c.name, times, c.want)
		}
	}
}

func TestRetryOfAnEventWithoutATime(t *testing.T) {
	e := newEventTable(t, eventSchema())
	for i, token := range []string{"first", "first", "second"} {
		done, err := e.tryPost(`{"session":"s","item":"a"}`, token)
		if err != nil || done.Already != (i == 1) {
			t.Errorf("request %d: %+v, %v", i, done, err)
		}
	}
	e.expect("aa")
}

func TestFileAddsOnlyNewEvents(t *testing.T) {
	e := newEventTable(t, eventSchema())
	e.file(eventHeader + "1772300000000,s,,view,c,\n1772300001000,s,,view,a,\n")
	e.post(`{"at":"2026-02-28T17:33:22.123Z","session":"s","term":"vase"}`)
	// The export repeats the cut session and the posted search, and now knows the customer.
	const next = "1772300001000,s,u,view,a,\n1772300001000,s,u,view,a,\n1772300001000,s,u,cart,a,\n" +
		"1772300001000,other,,view,c,\n1772300000000,other,,view,c,\n1772300002123,s,u,,,vase\n" +
		"1772300002123,s,u,,,lamp\n1772300002123,s,u,view,b,\n"
	if done := e.file(eventHeader + next); !strings.HasSuffix(done.String(),
		"6 rows added, 2 already stored (2 updated)") {
		t.Errorf("got %q", done)
	}
	if done := e.file(eventHeader + next); done.Added != 0 || done.Unchanged != 8 {
		t.Errorf("the same file again: %+v", done)
	}
	if done := e.file(eventHeader + "1772300001000,,u,cart,a,\n"); done.Added != 0 {
		t.Errorf("a customer's event without its session: %+v", done)
	}
	e.expect("ca?aacc?b")
}

func TestKeyedEventsAreNotReplaced(t *testing.T) {
	schema := eventSchema()
	schema.Columns = append(schema.Columns, schemas.Column{Name: "id", Key: true})
	schema.Complete()
	e := newEventTable(t, schema)
	e.post(`{"id":1,"session":"s","term":"vase"}`)
	if done := e.post(`{"id":1,"session":"s","term":"vase"}`); done.Unchanged != 1 {
		t.Errorf("%+v", done)
	}
	if _, err := e.tryPost(`{"session":"s","term":"vase"}`, ""); err == nil {
		t.Error("a search needs no key")
	}
	e.file("id," + eventHeader + "1,5,s,,view,a,\n3,5,s,,view,c,\n2,5,s,,view,b,\n,5,s,,view,,\n")
	e.expect("a?cb") // the search lacked an item
	e.file("id," + eventHeader + "1,6,s,,view,b,\n3,6,s,,view,,lamp\n")
	e.expect("a?c?b")
}

func TestFileFillsInANewOwnerColumnOfEvents(t *testing.T) {
	e := newEventTable(t, eventSchema("user"))
	const rows = eventHeader + "1,s,u,view,a,\n2,s,,view,b,\n"
	e.file(rows)
	if err := e.SetSchema(eventSchema()); err != nil {
		t.Fatal(err)
	}
	if done := e.file(rows); done.Replaced != 1 || done.Added != 0 {
		t.Errorf("%+v", done)
	}
}

func TestNumbersOfEventsAreNotValidated(t *testing.T) {
	schema := eventSchema()
	schema.Columns = append(schema.Columns,
		schemas.Column{Name: "price", Kind: schemas.Numeric, Max: 100})
	e := newEventTable(t, schema)
	for day, cents := range []string{"", "00"} {
		text := "price," + eventHeader
		for i := range 300 {
			text += fmt.Sprintf("%d%s,%d,s%d,,view,a,\n", 10+i%40, cents, 1000*day+i, i/5)
		}
		if done := e.file(text); done.Added != 300 || done.Skipped.Warnings != nil {
			t.Errorf("%+v", done)
		}
	}
}

func TestNoMessageQuotesASearchTerm(t *testing.T) {
	const good = "1,s,,view,a,\n"
	for _, text := range []string{
		eventHeader + good + "secret,s,,view,a,1\n",
		eventHeader + good + "1,s,,view,a,my,secret\n",
		eventHeader + good + "1,s,,view,a,secret\xff\"\n1\n",
		"at,session,user,kind,term,item\n1,s,,view,,a\n1,s,,view,my,secret,\n",
		"at,session,user,kind,item,term,\n1,s,,view,a,my,secret\n",
		"1,s,,view,a,secret\n",
		"x,s,y,view,a,secret\n",
		"x,s,y,view,item,secret\n",
		`{"at":1,"session":"s","term":["secret"]}`,
		`{"at":1,"session":"s","term":{"secret":1}}`,
		`{"at":"secret","session":"s","term":"secret"}`,
		`{"at":1,"session":"s","term":"secret`,
	} {
		e := newEventTable(t, eventSchema())
		posted, postErr := e.tryPost(text, "")
		imported, err := e.tryFile(text)
		all := fmt.Sprint(posted.Skipped, posted.Grown, postErr, imported.Skipped, imported, err)
		if postErr == nil || strings.Contains(all, "secret") {
			t.Errorf("%q: %s", text, all)
		}
	}
}
