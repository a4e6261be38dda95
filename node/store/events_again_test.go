package store

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// These tests import events that the table already has.

func TestImportRenewsHiddenGuestEvents(t *testing.T) {
	const export = "s/@-900=1 s/@-899=2 u/@-899=3 t/5@-899=4"
	f := keepingGuests(t, 0, export)
	f.run(91)
	f.wantItems("a", "4")
	if done := f.visit("a", export); done.Added != 0 || done.Replaced != 3 {
		t.Errorf("got %q", done)
	}
	f.wantItems("a", "1 2 3 4")
	f.run(89)
	f.wantItems("a", "1 2 3 4")
	f.run(2)
	f.wantItems("a", "4")
}

func TestFilledCustomerCanBeErased(t *testing.T) {
	for _, hadColumn := range []bool{true, false} {
		f := newForgetful(t)
		f.eventLog("a", hadColumn)
		f.visit("a", "s/@-3=1 t/@-2=2 u/@-1=3")
		f.eventLog("a", true)
		before := f.named("a").Revision()
		if done := f.visit("a", "s/77@-3=1 u/@-1=3"); !strings.HasSuffix(done.String(),
			"0 rows added, 2 already stored (1 updated)") || f.named("a").Revision() == before {
			t.Errorf("got %q at revision %d", done, before)
		}
		f.visit("a", "t/5@-2=2") // in the same block
		done := f.visit("a", "s/@-3=1 t/6@-2=2")
		if done.Replaced+done.Added != 0 || done.Unchanged != 2 {
			t.Errorf("a blank and another customer: %q", done)
		}
		f.erase("77")
		f.wantItems("a", "2 3")
		f.erase("5")
		f.wantItems("a", "3")
	}
}

func TestFileKeepsEventsFromBeforeANewColumn(t *testing.T) {
	f := keepingGuests(t, 0, "s/77@-3=1 t/5@-2=2 u/@-1=3")
	s := visitsSchema(true)
	s.Columns = append(s.Columns, schemas.Column{Name: "price", Kind: schemas.Numeric, Max: 9})
	_, err := f.SetSchema("a", s)
	f.ok(err)
	at := func(days time.Duration) int64 { return f.start.Add(days * oneDay).Unix() }
	done := f.importText(f.named("a"),
		fmt.Sprintf("session,who,at,item,term,price\ns,,%d,1,,3\nt,6,%d,2,,\n", at(-3), at(-2)))
	if done.Added != 0 || done.Replaced != 1 {
		t.Errorf("got %q", done)
	}
	f.erase("77")
	f.erase("5")
	f.wantItems("a", "3")
}

func TestFillingAGuestsEventKeepsItsPeriod(t *testing.T) {
	f := keepingGuests(t, 0, "t/5@0=2")
	s := visitsSchema(true)
	s.Columns = append(s.Columns, schemas.Column{Name: "price", Kind: schemas.Numeric, Max: 9})
	_, err := f.SetSchema("a", s)
	f.ok(err)
	for i, price := range []string{"", "3"} {
		done := f.importText(f.named("a"), "session,who,at,item,term,price\ns,,1,1,,"+price+"\n")
		if done.Replaced != i {
			t.Errorf("got %q", done)
		}
		f.run(46)
	}
	f.wantItems("a", "2")
}

func TestFilledCustomerObeysTombstonesAndSuspensions(t *testing.T) {
	f := newForgetful(t)
	f.eventLog("a", true)
	f.visit("a", "s/@-3=1 t/@-2=2 u/6@-1=3")
	f.erase("77")
	f.ok(f.Suspend(t.Context(), []string{"5"}))
	if done := f.visit("a", "s/77@-3=1 t/5@-2=2"); done.Blocked != 1 || f.owner("77").Count() > 0 {
		t.Errorf("got %q", done)
	}
	f.wantItems("a", "3") // the first event has turned out to be the erased customer's
}

// keyedVisits returns a function that posts to an event log with a key. Guests' events expire.
func keyedVisits(t *testing.T) (*forgetful, func(body string) Appended) {
	f, s := newForgetful(t), visitsSchema(true)
	s.Columns = append(s.Columns, schemas.Column{Name: "id", Key: true})
	s.Complete()
	_, err := f.SetSchema("a", s)
	f.ok(err)
	f.keep.Guests = 90 * oneDay
	f.keeping(0)
	return f, func(body string) Appended {
		t.Helper()
		done, err := f.named("a").Append(t.Context(), strings.NewReader(body),
			Source{Name: "http", Part: Train, Unrelated: true}, "")
		f.ok(err)
		return done
	}
}

func TestKeyedEventGainsACustomer(t *testing.T) {
	f, post := keyedVisits(t)
	for id := 1; id <= 3; id++ {
		post(fmt.Sprintf(`{"id":%d,"session":"s%[1]d","item":%[1]d}`, id))
	}
	f.erase("6")
	f.run(2)
	f.importText(f.named("a"), "id,session,who,at,item,term\n1,s1,77,1,9,\n")
	// The served index needs both versions of the row.
	done := post(`{"id":2,"session":"s2","who":5,"item":9}`)
	if len(done.Before) != 1 || len(done.After) != 1 || done.After[0][0] != 2 ||
		done.To == done.From {
		t.Errorf("%+v", done)
	}
	// This copy gets a time after the erasure, but the stored event is older.
	done = post(`{"id":3,"session":"s3","who":6,"item":3}`)
	if done.Unchanged != 1 || done.To != done.From || f.owner("6").Count() > 0 {
		t.Errorf("an erased customer: %+v", done)
	}
	f.wantItems("a", "1 2 3")
	f.erase("77")
	f.erase("5")
	f.wantItems("a", "3")
}

func TestErasedEventIsNotRenewed(t *testing.T) {
	f, post := keyedVisits(t)
	post(`{"id":1,"session":"s","item":1}` + "\n" + `{"id":2,"session":"t","item":2}`)
	f.run(91)
	f.wantItems("a", "")
	f.hideErased("session:s")
	post(`{"id":1,"session":"s","who":5,"item":1}` + "\n" + `{"id":2,"session":"t","item":2}`)
	f.wantItems("a", "2")
}

func TestPostsShareATimeWhileTheTableIsAhead(t *testing.T) {
	f, post := keyedVisits(t)
	ahead := f.now.Add(8 * time.Hour).Unix()
	post(fmt.Sprintf(`{"id":0,"session":"s","item":1,"at":%d}`, ahead))
	for id, want := range []int64{ahead, ahead, ahead + 3600} {
		f.now = f.now.Add(3 * time.Hour)
		done := post(fmt.Sprintf(`{"id":%d,"session":"t","item":2}`, id+1))
		if got := int64(done.After[0][1]); got != want {
			t.Errorf("post %d has the time %d, want %d", id, got, want)
		}
	}
}

// hideErased starts an erasure, but does not destroy the rows yet.
func (f *forgetful) hideErased(id string) {
	f.t.Helper()
	f.ok(f.node().OrderErasure(f.owner(id)))
	f.ok(f.named("a").table.HideErasedAndSuspended(f.t.Context()))
}

func TestZoneKeepsLocalTimesBehindTheClock(t *testing.T) {
	schema := eventSchema()
	schema.Columns[0].Zone = "+08:00"
	e := newEventTable(t, schema)
	e.file(eventHeader + "2026-03-02 19:00:00,s,,view,a,\n")
	e.post(`{"session":"s","item":"b"}`)
	if _, times := e.read(); int64(times[1]) != eventNow.Unix() {
		t.Errorf("got %f, want a post at %d", times, eventNow.Unix())
	}
}

// The node's clock shows 12:00 UTC when the events are posted.
func TestLocalTimesDoNotDoublePostedEvents(t *testing.T) {
	events := func(clock, item string) (text string) {
		for session := range 12 {
			text += fmt.Sprintf("%s,s%d,,view,%s,\n", clock, session, item)
		}
		return eventHeader + text
	}
	for zone, local := range map[string]string{"+08:00": "20:00", "-05:00": "07:00"} {
		e := newEventTable(t, eventSchema())
		e.post(events("", "a"))
		file := events("2026-03-02 "+local, "a")
		_, err := e.tryFile(file)
		nodetest.WantError(t, err, "12 events may have been posted with other times", "--zone")

		e.file(events("2026-03-02 "+local, "b"))
		src := Source{Name: "day.csv"}
		src.CSV.Zone = zone
		if done, err := e.Import(t.Context(), strings.NewReader(file), src); err != nil ||
			done.Added != 0 {
			t.Errorf("with the zone %s: %s, %v", zone, done, err)
		}
	}
}

func TestEventsWithoutASessionAreToldApartByTheirCustomer(t *testing.T) {
	events := func(clock, prefix string) (text string) {
		for customer := range 12 {
			text += fmt.Sprintf("%s,,%s%d,cart,a,\n", clock, prefix, customer)
		}
		return eventHeader + text
	}
	e := newEventTable(t, eventSchema())
	e.post(events("", "u"))
	_, err := e.tryFile(events("2026-03-02 07:00", "u"))
	nodetest.WantError(t, err, "12 events may have been posted with other times")
	if done := e.file(events("2026-03-02 07:00", "other")); done.Added != 12 {
		t.Errorf("other customers' events: %s", done)
	}
}

func TestOneShiftedEventIsEnoughIfAZoneIsUnknown(t *testing.T) {
	const view = ",s,,view,a,\n"
	for _, c := range []struct{ posted, exported, zone, want string }{
		{"", "2026-03-02 07:00", "", "the file's times have no time zone"},
		{"2026-03-02T12:00:00Z", "2026-03-02 20:00", "", "the file's times have no time zone"},
		{"2026-03-02 07:00", "2026-03-02T07:00:00-05:00", "", "the posted rows had local times"},
		// The visitor has viewed the item twice.
		{"", "2026-03-02 07:00", "UTC", ""},
		{"2026-03-02 09:00", "2026-03-02 07:00", "UTC", ""},
		{"", "2026-03-02T07:00:00Z", "", ""},
		{"2026-03-02 09:00", "2026-03-02 07:00", "", ""},
		{"", "2026-03-01 07:00", "", ""},
	} {
		e := newEventTable(t, eventSchema())
		e.post(eventHeader + c.posted + view)
		src := Source{Name: "day.csv"}
		src.CSV.Zone = c.zone
		done, err := e.Import(t.Context(), strings.NewReader(eventHeader+c.exported+view), src)
		if c.want != "" {
			nodetest.WantError(t, err, "1 event may have been posted", c.want)
		} else if err != nil || done.Added != 1 {
			t.Errorf("%+v: %s, %v", c, done, err)
		}
	}
}

func TestLocalTimesDoNotDoubleAPostedOrder(t *testing.T) {
	e := newEventTable(t, nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"paid",
		"columns":[{"name":"order","kind":"key","group":true},{"name":"at","kind":"time"},
		{"name":"price","kind":"numeric","max":9},{"name":"paid","kind":"boolean"}]}`))
	e.post(`{"order":"A1","at":"2026-03-01T20:00:00Z","price":3,"paid":true}`)
	const file = "order,at,price,paid\nA1,2026-03-02 04:00,3,true\n"
	_, err := e.tryFile(file)
	nodetest.WantError(t, err, "1 row may have been posted", "--zone")
	src := Source{Name: "day.csv"}
	src.CSV.Zone = "+08:00"
	if done, err := e.Import(t.Context(), strings.NewReader(file), src); err != nil || done.Added != 0 {
		t.Errorf("with the zone: %s, %v", done, err)
	}
}

func TestPostThatFollowsLocalTimesIsNotDoubled(t *testing.T) {
	e := newEventTable(t, eventSchema())
	e.file(eventHeader + "2026-03-02 19:00,r,,view,b,\n")
	e.post(`{"session":"s","kind":"view","item":"a"}`) // at 12:00 UTC, but stored at 19:00
	_, err := e.tryFile(eventHeader + "2026-03-02T20:00:00+08:00,s,,view,a,\n")
	nodetest.WantError(t, err, "the posted rows had local times")
}

func TestLocalTimesDoNotDoubleFeedback(t *testing.T) {
	for _, c := range []struct {
		zoneless       bool
		exported, want string
	}{
		{false, "2026-03-02 07:00", "the file's times have no time zone"},
		{true, "2026-03-02T07:00:00Z", "the posted rows had local times"},
		{true, "2026-03-02 07:00", ""},
		{false, "2026-03-02T07:00:00Z", ""},
	} {
		e := newEventTable(t, nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"paid",
			"columns":[{"name":"at","kind":"time"},{"name":"price","kind":"numeric","max":9},
			{"name":"paid","kind":"boolean"}]}`))
		for price := range 2 {
			_, err := e.AddOutcomes([]Outcome{{ID: fmt.Sprint("p/", price), Zoneless: c.zoneless,
				Rows: []schemas.Row{{float64(eventNow.Unix()), float64(2 + price), 1}}}}, false, eventNow)
			must(t, err)
		}
		e.restart()
		_, err := e.tryFile("at,price,paid\n" + c.exported + ",3,true\n")
		if c.want != "" {
			nodetest.WantError(t, err, "1 row may have been posted", c.want)
		} else if err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
