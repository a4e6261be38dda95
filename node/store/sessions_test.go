package store

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

func visitsSchema(customers bool) *schemas.Schema {
	s := &schemas.Schema{Name: "visits", Unit: "row", Label: "item", Baskets: true,
		Columns: []schemas.Column{
			{Name: "item", Kind: schemas.ID, Min: 1, Max: 50},
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "session", Session: true},
			{Name: "term", Search: true},
			{Name: "history", Kind: schemas.Sequence, Length: 5, Max: 50, Of: "item", By: "session"},
		}}
	if customers {
		s.Columns = append(s.Columns, schemas.Column{Name: "who", Owner: true})
	}
	s.Complete()
	return s
}

// eventLog creates an event log, with or without an owner column.
func (f *forgetful) eventLog(name string, customers bool) {
	f.t.Helper()
	_, err := f.SetSchema(name, visitsSchema(customers))
	f.ok(err)
}

// events returns a file for events such as "s/77@-3=1", which means session s, customer 77, three
// days before the start, and item 1. A guest's event is "s/@-3=1".
func (f *forgetful) events(table, events string) string {
	text := "session," + strings.NewReplacer("/", ",", ",n,y", ",item,term", ",1\n", ",\n").
		Replace(f.csv(events))
	if schemas.ColumnIndex(f.named(table).Schema(), "who") < 0 {
		text = strings.NewReplacer("who,", "", ",,", ",").Replace(text)
	}
	return text
}

// visit imports the file that forgetful.events returns.
func (f *forgetful) visit(table, events string) Imported {
	f.t.Helper()
	got, err := f.named(table).Import(f.t.Context(), strings.NewReader(f.events(table, events)),
		Source{Name: "events.csv", Part: Train})
	f.ok(err)
	return got
}

// wantItems checks the items of a table's visible events, and that no history has another item.
func (f *forgetful) wantItems(table, want string) {
	f.t.Helper()
	rows, err := f.named(table).Rows(Train)
	f.ok(err)
	var items []int
	from, to := f.named(table).Schema().Place("history")
	for _, row := range rows {
		items = append(items, int(row[0]))
		for _, id := range row[from:to] {
			if id != 0 && !slices.Contains(strings.Fields(want), strconv.Itoa(int(id))) {
				f.t.Errorf("the history of item %v has item %v", row[0], id)
			}
		}
	}
	slices.Sort(items)
	if got := strings.Trim(fmt.Sprint(items), "[]"); got != want {
		f.t.Errorf("table %s has the items %q, want %q", table, got, want)
	}
}

// In session s, a guest signs in as 77, and later as 5. Session 77 is an unrelated guest.
const sharedBrowser = "s/@-5=1 s/77@-4=2 s/5@-3=3 t/77@-2=4 /77@-2=5 77/@-2=6 u/@-5=7"

func browsed(t *testing.T) *forgetful {
	f := newForgetful(t)
	f.eventLog("a", true)
	f.visit("a", sharedBrowser)
	return f
}

func TestGuestIsErasedBySession(t *testing.T) {
	f := browsed(t)
	f.eventLog("b", false)
	f.visit("b", "77/@-2=8 u/@-2=8")
	o := f.erase("session:77.0")
	if o.Count() != 2 || len(o.Gaps()) > 0 || o.Tables[1].Session != "session" {
		t.Errorf("found %+v with the gaps %v, want two rows and no gap", o, o.Gaps())
	}
	f.wantItems("a", "1 2 3 4 5 7")
	f.wantItems("b", "8")
	if o := f.owner("77"); o.Tombstone != nil {
		t.Errorf("customer 77 has the tombstone %+v", o.Tombstone)
	}
	f.erase("session:s")
	f.wantItems("a", "2 3 4 5 7")
	if o := f.owner("5"); o.Tombstone != nil {
		t.Errorf("a customer of the erased session has the tombstone %+v", o.Tombstone)
	}
}

func TestGuestsAreNotOwnerless(t *testing.T) {
	f := browsed(t)
	f.eventLog("b", false)
	f.visit("b", "u/@-2=8")
	for _, id := range []string{"77", "nobody", "session:u", "session:", "session:1.2e+30"} {
		if gaps := f.owner(id).Gaps(); len(gaps) > 0 {
			t.Errorf("the search for %s has the gaps %v", id, gaps)
		}
	}
}

func TestCustomerWhoseIDLooksLikeASessionIsStillFound(t *testing.T) {
	f := newForgetful(t)
	f.table("a", hashedOwner)
	f.add("a", "session:9@-1=1 9@-1=2")
	f.erase("session:9")
	f.want("a", "2")
}

func TestErasingACustomerCoversTheirSessions(t *testing.T) {
	f := browsed(t)
	f.eventLog("b", false)
	f.visit("b", "t/@-2=8 u/@-2=9")
	if o := f.erase("77"); o.Count() != 5 || len(o.Tables[0].Rows) != 4 || len(o.Gaps()) > 0 {
		t.Errorf("found %+v, want five rows and no gap", o)
	}
	f.restart()
	f.wantItems("a", "3 6 7")
	f.wantItems("b", "9")

	f.visit("a", sharedBrowser)
	f.wantItems("a", "3 6 7")
	f.eventLog("c", true)
	f.visit("c", sharedBrowser)
	f.wantItems("c", "3 6 7")

	f.now = f.now.Add(2 * oneDay)
	f.visit("a", "s/@1=10 t/77@1=11 t/5@-1=12 t/@-1=13")
	f.wantItems("a", "3 6 7 10 11 12")

	_, err := f.Lift("session:t", true)
	f.ok(err)
	f.visit("a", "t/@-1=13 s/@-1=14")
	f.wantItems("a", "3 6 7 10 11 12 13")
}

// An import destroys stored copies of the rows that it blocks. Another guest's event is no copy.
func TestBlockedEventsDestroyNoEventsOfOtherGuests(t *testing.T) {
	const events = "s/@-2=1 s/77@-1=2 u/@-2=1 u/@-1=2"
	f := newForgetful(t)
	f.eventLog("a", true)
	f.visit("a", events)
	f.erase("77")
	for _, file := range []string{events, "s/@-2=1 s/77@-1=2"} {
		f.visit("a", file)
		f.wantItems("a", "1 2")
	}
}

func TestErasureCoversASessionThatBeganAfterTheSearch(t *testing.T) {
	f := browsed(t)
	o := f.owner("77")
	f.visit("a", "v/@-1=8 v/77@0=9")
	f.ok(f.Erase(t.Context(), o))
	f.visit("a", "v/@-1=8")
	f.wantItems("a", "3 6 7")
	if f.Erasing() {
		t.Error("the erasure is unfinished")
	}
}

// The sessions v and w name the customer only after the erasure. The node has a part of v already.
func TestErasureCoversASessionThatArrivesLater(t *testing.T) {
	const late = "v/@-2=9 v/77@-1=10 w/@-2=11 w/77@-1=12 w/5@-1=13 x/@-1=14"
	for _, posted := range []bool{false, true} {
		f := browsed(t)
		f.visit("a", "v/@-3=8")
		f.erase("77")
		f.now = f.now.Add(2 * oneDay)
		if posted {
			_, err := f.named("a").Append(t.Context(), strings.NewReader(f.events("a", late)),
				Source{Part: Train}, "")
			f.ok(err)
		} else if got := f.visit("a", late); got.Blocked != 4 || got.Erased != 1 {
			t.Error(got)
		}
		f.wantItems("a", "3 6 7 13 14")
		f.restart()
		f.visit("a", "v/@-3=8 w/@-2=11 w/@1=15")
		f.wantItems("a", "3 6 7 13 14 15")

		_, err := f.Lift("session:w", true)
		f.ok(err)
		f.visit("a", late)
		f.wantItems("a", "3 6 7 11 13 14 15")
	}
}

// The session's tombstone is stored by then, so a retry would not search for its events again.
func TestAPostErasesItsSessionEvenIfTheClientHangsUp(t *testing.T) {
	f := browsed(t)
	f.visit("a", "v/@-3=8")
	f.erase("77")
	f.now = f.now.Add(2 * oneDay)
	ctx, hangUp := context.WithCancel(f.t.Context())
	wait := f.named("a").QueueAppend(ctx, strings.NewReader(f.events("a", "v/77@-1=10")),
		Source{Part: Train}, "", func(Appended) {})
	hangUp()
	_, err := wait()
	f.ok(err)
	f.wantItems("a", "3 6 7")
}

func TestALateSessionIsErasedAfterAKillAtAnyPoint(t *testing.T) {
	for _, posted := range []bool{false, true} {
		f := browsed(t)
		f.visit("a", "v/@-3=8")
		f.erase("77")
		f.now = f.now.Add(2 * oneDay)
		f.visit("a", "v/@0.25=9") // six hours after the erasure
		crashes := f.crashesIn(t, func() {
			if !posted {
				f.visit("a", "v/77@-1=10")
				return
			}
			_, err := f.named("a").Append(t.Context(), strings.NewReader(f.events("a", "v/77@-1=10")),
				Source{Part: Train}, "")
			f.ok(err)
		})
		blocked := 0
		for _, dir := range crashes {
			after := &forgetful{t: t, dir: dir, start: f.start, now: f.now}
			after.restart()
			if after.owner("session:v").Tombstone == nil {
				after.wantItems("a", "3 6 7 8 9")
			} else {
				blocked++
				after.wantItems("a", "3 6 7 9")
			}
			f.ok(after.Close())
		}
		if blocked == 0 {
			t.Errorf("posted %v: none of %d kills came after the tombstone", posted, len(crashes))
		}
	}
}

func TestALateSessionIsErasedInEveryTable(t *testing.T) {
	f := browsed(t)
	f.eventLog("b", false)
	f.visit("b", "v/@-3=8 x/@-3=9")
	f.erase("77")
	f.now = f.now.Add(2 * oneDay)
	f.visit("a", "v/77@-1=10")
	var backup bytes.Buffer
	const passphrase = "many voices, one song"
	f.ok(f.Backup(t.Context(), "", &backup, seal.Lock{Passphrase: passphrase, Work: 1}))

	untouched := f.named("a").db().Stats().Key
	// Only the caller of EraseLate deletes the session's cached predictions.
	<-f.Linked()
	f.ok(f.FinishErasures(t.Context()))
	if _, err := f.Repair(t.Context(), "", false); err != nil {
		t.Fatal(err)
	}
	if len(f.policy.Tombstones().Unswept()) == 0 || len(f.Linked()) == 0 {
		t.Fatal("the eraser would not learn of the session")
	}
	f.ok(f.EraseLate(t.Context(), f.FindLate()))
	f.wantItems("b", "9")
	if f.named("a").db().Stats().Key != untouched {
		t.Error("a table without the session's events has a new key")
	}
	if len(f.policy.Tombstones().Unswept()) > 0 {
		t.Error("the tables would be searched again")
	}

	for _, name := range []string{"a", "b"} {
		_, err := f.Drop(name)
		f.ok(err)
	}
	_, err := f.Restore(t.Context(), "", &backup, seal.Unlock{Passphrase: passphrase})
	f.ok(err)
	f.restart()
	f.wantItems("b", "9")
}

func TestErasedSessionsStayErasedAfterARestore(t *testing.T) {
	const passphrase = "many voices, one song"
	backUp := func(f *forgetful) []byte {
		var b bytes.Buffer
		f.ok(f.Backup(t.Context(), "", &b, seal.Lock{Passphrase: passphrase, Work: 1}))
		return b.Bytes()
	}
	restore := func(f *forgetful, b []byte) {
		_, err := f.Restore(t.Context(), "", bytes.NewReader(b), seal.Unlock{Passphrase: passphrase})
		f.ok(err)
	}
	f := browsed(t)
	before := backUp(f)
	_, err := f.Drop("a") // so the erasure cannot find the customer's sessions
	f.ok(err)
	f.erase("77")
	f.erase("session:u")
	restore(f, before)
	f.wantItems("a", "3 6")

	f, other := browsed(t), newForgetful(t)
	f.erase("77")
	restore(other, backUp(f))
	other.visit("a", sharedBrowser+" u/@-1=8")
	other.wantItems("a", "3 6 7 8")
}

func TestSuspensionHidesSessions(t *testing.T) {
	f := browsed(t)
	f.ok(f.Suspend(t.Context(), []string{"77", "session:u"}))
	f.visit("a", "t/@0=8 u/@0=9 u/5@0=10")
	f.wantItems("a", "3 6 10")
	f.ok(f.Suspend(t.Context(), nil))
	f.wantItems("a", "1 2 3 4 5 6 7 8 9 10")
}

// keepingGuests returns an event log that keeps guests' events for 90 days.
func keepingGuests(t *testing.T, keep time.Duration, events string) *forgetful {
	f := newForgetful(t)
	f.keep.Guests = 90 * oneDay
	f.eventLog("a", true)
	f.keeping(keep)
	f.visit("a", events)
	return f
}

func TestGuestsExpireByArrival(t *testing.T) {
	f := keepingGuests(t, 0, "s/@-900=1 s/5@-899=2 t/5@-1=3 t/5@0=4")
	f.table("b", hashedOwner)
	f.add("b", "@-900=1")
	f.run(89)
	f.visit("a", "u/@-900=5")
	f.wantItems("a", "1 2 3 4 5")
	all := f.run(2)
	f.wantItems("a", "2 3 4 5")
	f.want("b", "1")
	if len(all) != 1 || all[0].Destroyed != 1 || !all[0].Before.IsZero() ||
		!all[0].GuestsBefore.Equal(f.start.Add(oneDay)) {
		t.Errorf("expiry: %+v", all)
	}
	f.keep.Guests = 0
	f.keeping(0)
	f.run(900)
	f.wantItems("a", "2 3 4 5")
}

func TestGuestsExpireByTheEarlierOfTwoPeriods(t *testing.T) {
	f := keepingGuests(t, 365, "s/@-360=1 s/@0=2 t/5@-200=3 t/5@0=4 t/5@0=5 t/5@0=6")
	for _, step := range []struct {
		days time.Duration
		left string
	}{{6, "2 3 4 5 6"}, {83, "2 3 4 5 6"}, {2, "3 4 5 6"}, {75, "4 5 6"}} {
		f.run(step.days)
		f.wantItems("a", step.left)
	}
}

func TestSuspiciousExpiryOfGuestsOnlyHides(t *testing.T) {
	wantHidden := func(all []Expiry, hidden int, why string) {
		t.Helper()
		if all[0].Hidden != hidden || all[0].Destroyed > 0 || !strings.Contains(all[0].Why, why) {
			t.Errorf("%+v, want %d hidden rows because %q", all[0], hidden, why)
		}
	}
	f := keepingGuests(t, 0, "s/@0=1 t/5@0=2 t/5@0=3")
	f.now = f.now.Add(100 * oneDay)
	wantHidden(f.keeping(0), 1, "the clock jumped")
	f.now = f.start
	f.keeping(0)
	f.wantItems("a", "1 2 3")

	f = keepingGuests(t, 365, "s/@0=1 s/@0=2 t/5@0=3")
	wantHidden(f.run(91), 2, "most of the table would be destroyed")
	wantHidden(f.run(6), 2, "keep_guests")
	f.wantItems("a", "3")
	f.keep.Guests = 60 * oneDay // a change starts the delay again
	f.keeping(365)
	wantHidden(f.run(6), 2, "most of the table")
	if all := f.run(1); all[0].Destroyed != 2 {
		t.Errorf("after the delay: %+v", all)
	}
}

func TestPeriodForGuestsNeedsNoClockWithoutAnEventLog(t *testing.T) {
	f := threeTables(t)
	f.keep.Guests = 90 * oneDay
	all := f.keeping(0)
	if _, err := os.Stat(filepath.Join(f.dir, table.ExpiryFileName)); err == nil || len(all) > 0 {
		t.Errorf("expiry is active: %+v, %v", all, err)
	}
}

func TestSessionColumnRulesOutNoCustomers(t *testing.T) {
	s := visitsSchema(false)
	s.NoCustomers = true
	_, err := newForgetful(t).SetSchema("a", s)
	if err == nil || !strings.Contains(err.Error(), "noCustomers is not allowed, because session") {
		t.Errorf("got %v, want a refusal", err)
	}
}
