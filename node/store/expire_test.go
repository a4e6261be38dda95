package store

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/table"
)

// keeping restarts the node with the given retention period in days, and runs an expiry sweep.
func (f *forgetful) keeping(days time.Duration) []Expiry {
	f.t.Helper()
	f.keep.All = days * oneDay
	f.restart()
	return f.sweep(Sweep{Destroy: true})
}

func (f *forgetful) sweep(how Sweep) []Expiry {
	f.t.Helper()
	all, err := f.Expire(f.t.Context(), how)
	f.ok(err)
	return all
}

// run simulates the node running for the given number of days, and runs an expiry sweep.
func (f *forgetful) run(days time.Duration) []Expiry {
	f.t.Helper()
	f.now = f.now.Add(days * oneDay)
	return f.sweep(Sweep{Ran: days * oneDay, Destroy: true})
}

// wantStored checks the visible rows of table a, the number of hidden rows, and the reason why they
// are hidden. All rows belong to customer 5.
func (f *forgetful) wantStored(all []Expiry, visible string, hidden int, why string) {
	f.t.Helper()
	f.want("a", visible)
	if stored := f.owner("5").Tables[0].Count; stored != len(strings.Fields(visible))+hidden {
		f.t.Errorf("%d rows are stored, want %q and %d hidden ones", stored, visible, hidden)
	}
	if len(all) > 0 && (all[0].Hidden != hidden || !strings.Contains(all[0].Why, why)) {
		f.t.Errorf("%+v, want %d hidden rows because %q", all[0], hidden, why)
	}
}

// aging returns a table whose rows are 20 days apart in age.
func aging(t *testing.T) *forgetful {
	f := newForgetful(t)
	f.table("a", numberedOwner)
	f.add("a", "5@-80=1 5@-60=2 5@-40=3 5@-20=4 5@0=5")
	f.wantStored(f.keeping(90), "1 2 3 4 5", 0, "")
	return f
}

func TestRowsExpireByTimeOrArrival(t *testing.T) {
	f := newForgetful(t)
	f.table("a", numberedOwner)
	f.add("a", "5@-100=1 5@-80=2 5@=3 5@-20516=4 5@400=5") // includes times in 1970 and in the future
	f.ok(f.named("a").AddExample("p", schemas.Row{5, math.NaN(), 6, 1}, f.now))
	old, err := os.ReadFile(filepath.Join(f.dir, FileName))
	f.ok(err)
	f.wantStored(f.keeping(90), "2 3 4 5 6", 0, "")
	f.wantStored(f.run(11), "3 4 5 6", 0, "")
	got := f.add("a", "5@-80=7 5@10=8 5@10=9 5@10=10 5@=11")
	if got.Added != 4 ||
		!strings.Contains(got.String(), "1 row older than the retention period (keep)") {
		t.Errorf("import: %s", got)
	}
	f.wantStored(f.run(79), "3 4 5 6 8 9 10 11", 0, "")
	f.wantStored(f.run(1), "8 9 10 11", 0, "")
	if list := f.named("a").List(); len(list) != 1 {
		t.Errorf("imports: %+v, want only the last one", list)
	}
	f.ok(f.Close())
	nodetest.WriteFile(t, filepath.Join(f.dir, FileName), old)
	if s, err := Open(f.dir, f.key); err == nil {
		t.Errorf("an old file opens: %v", s.Close())
	}
}

func TestJumpOfTheClockOnlyHides(t *testing.T) {
	f := aging(t)
	f.now = f.now.Add(35 * oneDay)
	f.wantStored(f.keeping(90), "3 4 5", 2, "the clock jumped")
	if got := f.add("a", "5@-70=6"); got.Added != 1 {
		t.Errorf("an import believes the clock: %s", got)
	}
	// 11 days of actual running time destroy row 1
	f.wantStored(f.run(11), "3 4 5", 2, "choir data expire --yes")
	f.now = f.now.Add(-35 * oneDay)
	f.wantStored(f.run(0), "2 3 4 5 6", 0, "")
	f.now = f.now.Add(35 * oneDay)
	f.wantStored(f.sweep(Sweep{Confirm: true}), "3 4 5", 0, "")
}

func TestBorrowedTimeDestroysNothing(t *testing.T) {
	f := aging(t)
	f.ahead = 3650 * oneDay
	f.wantStored(f.run(9), "", 5, "this machine's clock does not confirm")
	f.ahead = 0
	f.wantStored(f.run(0), "1 2 3 4 5", 0, "")
}

func TestRowsThatArriveBeforeTheClockIsSetStay(t *testing.T) {
	f := aging(t)
	f.now = f.start.Add(-300 * oneDay)
	f.keeping(90)
	f.add("a", "5@0=6 5@=7")
	f.now = f.start
	f.wantStored(f.run(1), "1 2 3 4 5 6 7", 0, "")
}

func TestMostOfATableIsOnlyHidden(t *testing.T) {
	f := aging(t)
	f.wantStored(f.keeping(9), "5", 4, "most of the table would be destroyed")
	f.wantStored(f.run(6), "5", 4, "24 more hours")
	f.wantStored(f.keeping(90), "1 2 3 4 5", 0, "")
	f.wantStored(f.keeping(9), "5", 4, "168 more hours")
	f.wantStored(f.keeping(0), "1 2 3 4 5", 0, "")
	f.wantStored(f.keeping(35), "4 5", 3, "most of the table would be destroyed")
	f.run(4)
	f.keeping(35)
	f.wantStored(f.run(3), "4 5", 0, "")
	f.wantStored(f.keeping(1), "", 2, "most of the table would be destroyed")
	f.wantStored(f.sweep(Sweep{Confirm: true}), "", 0, "")
}

func TestKeepByTable(t *testing.T) {
	f := aging(t)
	f.table("b", numberedOwner)
	f.add("b", "5@-80=1 5@-60=2 5@0=3")
	f.keep.Tables = map[string]time.Duration{"bb": 0}
	f.wantStored(f.keeping(70), "2 3 4 5", 1, `lists "bb", which is not a table`)
	f.keep.Tables = map[string]time.Duration{"b": 0}
	f.keeping(70)
	f.wantStored(f.run(7), "2 3 4 5", 0, "")
	f.want("b", "1 2 3")
}

func TestExpiredRowsLeaveHistories(t *testing.T) {
	f := newForgetful(t)
	add, histories := f.historyTable("who")
	add("5@-80=1 5@-70=9 5@-60=2 5@-40=3 5@-20=4")
	for _, step := range []struct {
		keep time.Duration
		want string
	}{
		{30, "[0 0 0]"}, // the older rows are hidden
		{45, "[0 0 0] [0 0 3]"},
		{90, "[0 0 0] [0 0 1] [0 1 9] [1 9 2] [9 2 3]"},
		{65, "[0 0 0] [0 0 2] [0 2 3]"},
	} {
		f.keeping(step.keep)
		if histories() != step.want {
			t.Errorf("keep %dd: histories %s, want %s", step.keep, histories(), step.want)
		}
	}
	add("6@-80=7 6@-1=8")
	if got := histories(); !strings.HasSuffix(got, "[0 2 3] [0 0 0]") {
		t.Errorf("an import keeps an expired item: %s", got)
	}
}

func TestReplacedRowAgesAgain(t *testing.T) {
	f := newForgetful(t)
	f.table("a", numberedOwner+`,"key":true`)
	f.add("a", "5@0=1 6@0=2")
	f.keeping(90)
	f.run(80)
	f.add("a", "5@80=1")
	f.run(11)
	f.want("a", "1")
	f.run(80) // all rows of the table expire, so they are only hidden
	got, err := f.named("a").Append(t.Context(), strings.NewReader(f.csv("5@170=4")), Source{}, "")
	f.want("a", "4")
	if err != nil || got.Replaced != 1 || len(got.Before) != 0 {
		t.Errorf("%+v, %v; want a replaced row that histories did not have", got, err)
	}
}

// If a node that lost its expiry state trusted the clock, it would destroy rows that only look old
// because the clock jumped.
func TestLostExpiryConfirmsNoJump(t *testing.T) {
	f := aging(t)
	for _, dir := range []string{f.dir, filepath.Join(f.dir, "spare")} {
		f.ok(os.Truncate(filepath.Join(dir, table.ExpiryFileName), 9))
	}
	f.now = f.now.Add(35 * oneDay)
	f.wantStored(f.keeping(90), "3 4 5", 2, "choir data expire --yes")
	f.wantStored(f.sweep(Sweep{Confirm: true}), "3 4 5", 0, "")
}
