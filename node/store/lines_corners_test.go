package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/ingest"
)

// keyedLines is an edit of labelledLines.
var keyedLines = []string{`"group":true`, `"key":true`}

// anonymous returns an export whose customer cells are empty.
func (l *lineTable) anonymous(rows string) *strings.Reader {
	var text bytes.Buffer
	_, err := l.file(rows).WriteTo(&text)
	l.ok(err)
	lines := strings.SplitAfter(text.String(), "\n")
	for i := 1; i < len(lines)-1; i++ {
		lines[i] = lines[i][:2] + lines[i][3:]
	}
	return strings.NewReader(strings.Join(lines, ""))
}

func (l *lineTable) importAnonymous(rows string) Imported {
	l.t.Helper()
	got, err := l.s.Import(l.t.Context(), l.anonymous(rows), l.src)
	l.ok(err)
	return got
}

// outcome parses one row.
func (l *lineTable) outcome(text string) (row schemas.Row) {
	keep := func(_ int, read schemas.Row) error {
		row = slices.Clone(read)
		return nil
	}
	l.ok(readers.ReadCSV(l.file(text), "row", l.s.Schema(), keep))
	return row
}

func TestAGroupWithoutTimesMayGainRowsThatResembleItsOthers(t *testing.T) {
	const age = `{"name":"age","kind":"numeric","max":99},`
	for exports, want := range map[Exports]string{
		ExportsRows:   "1=0 2=0 3=1 4=0",
		ExportsOrders: "3=1 4=0",
	} {
		l := newLineTable(t, lineTime, age)
		l.header += ",age"
		l.export(1, "a:1=0,40 b:2=0,50")
		l.refused("a:3=1,40 b:4=0,50", ErrUndeclared, "would replace 2 rows of the same groups")
		l.src.Exports = exports
		l.export(2, "a:3=1,40 b:4=0,50")
		l.wantLines(want)
	}
}

func TestARepeatedFileDoesNotUndoACorrection(t *testing.T) {
	const first, second = "a:1=0 a:2=0", "a:1=0 a:3=0"
	l := newLineTable(t)
	l.export(1, first)
	l.export(1, second)
	l.src.Replace = true
	l.export(1, first)
	l.src.Replace = false
	l.export(1, second)
	l.wantLines("1=0 2=0")
}

func TestAFileMustNameItsSourceIfAllOthersDo(t *testing.T) {
	l := newLineTable(t)
	l.src.System = "north"
	l.export(3, "a:1=0 b1:2=0")
	l.src.System = ""
	l.refused("b1:2=0 c2:3=0", ingest.ErrUnnamedSource, `such as "north"`)
}

func TestDeletingAnImportMakesTheRowsThatItClaimedLooseAgain(t *testing.T) {
	for _, edits := range [][]string{nil, keyedLines} {
		l := newLineTable(t, edits...)
		_, err := l.s.Append(t.Context(), l.file("a:1=0"), Source{}, "")
		l.ok(err)
		l.src.System = "typo"
		_, err = l.s.Delete(l.export(3, "a:1=0 b1:2=0").Import.ID)
		l.ok(err)
		l.src.System = "north"
		l.export(3, "a:1=0 b1:2=0")
		l.wantLines("1=0 2=0")
	}
}

func TestTwoTillsMayPostTheSameBatch(t *testing.T) {
	l := newLineTable(t)
	for _, till := range []string{"north", "south", "North"} {
		_, err := l.s.Append(t.Context(), l.file("a:1=0"), Source{System: till}, "")
		l.ok(err)
	}
	l.wantLines("1=0 1=0")
}

func TestABackupRestoresAfterTheFeedbackWasDeleted(t *testing.T) {
	l := newLineTable(t, keyedLines...)
	l.export(1, "a:1=0")
	l.ok(l.s.AddExample("p", l.outcome("b1:2=1"), l.now))
	l.export(2, "a:1=0 b1:2=1")
	_, err := l.s.Delete(FeedbackID)
	l.ok(err)
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	l.ok(l.Backup(t.Context(), "t", &backup, lock))
	l.forgetful = newForgetful(t)
	_, err = l.Restore(t.Context(), "t", &backup, unlock)
	l.ok(err)
	l.s = l.named("t")
	l.wantLines("1=0 2=1")
}

func TestFeedbackWithoutATimeFindsItsOrder(t *testing.T) {
	l := newLineTable(t)
	l.export(9, "a:1=0 b1:2=0 b2:2=0")
	undated := func(text string) schemas.Row {
		row := l.outcome(text)
		at, _ := l.s.Schema().Place("at")
		row[at] = math.NaN()
		return row
	}
	if err := l.s.AddExample("p", undated("a:1=1"), l.now); !errors.Is(err, ErrAnswered) {
		t.Errorf("another outcome: %v", err)
	}
	_, err := l.s.AddOutcomes([]Outcome{{ID: "p", Rows: []schemas.Row{undated("a:1=1")}}}, true,
		l.now)
	l.ok(err)
	// A number that recurs identifies no stored order.
	l.ok(l.s.AddExample("q", undated("b:2=1"), l.now))
	l.wantLines("1=1 2=0 2=0 2=1")
}

func TestAnErasedOrderStaysErasedInAnotherTimeZone(t *testing.T) {
	l := newLineTable(t)
	l.start = l.start.Truncate(oneDay).Add(20 * time.Hour)
	l.export(3, "a:1=0 b1:2=0")
	l.erase("a")
	l.edit(`"kind":"time"`, `"kind":"time","zone":"Australia/Sydney"`)
	l.importAnonymous("a:9=0 b1:2=0")
	l.wantLines("2=0")
}

func TestAnErasedOrderStaysErasedWithoutItsNumber(t *testing.T) {
	l := newLineTable(t)
	l.export(3, "a:1=0 b1:2=0")
	l.erase("a")
	// The erased order uses up its tombstone, so a guest's equal sale passes.
	if got := l.importAnonymous("a:1=0 c:1=0 b1:2=0"); got.Added != 1 || got.Blocked != 1 {
		t.Error(got)
	}
	l = newLineTable(t)
	l.export(3, "a:1=0 b1:2=0")
	l.erase("a")
	l.header = "other,who,at,n,y"
	l.edit(`"grow"`, `"ignore":["other"],"grow"`)
	l.importAnonymous("a:1=0 b1:2=0 c2:3=0")
	l.wantLines("2=0 3=0")
}

func TestAPostThatNamesAnErasedCustomerDestroysTheRecord(t *testing.T) {
	for _, edits := range [][]string{nil, keyedLines} {
		l := newLineTable(t, edits...)
		l.importAnonymous("a:1=0 b:2=0")
		l.now = l.start.Add(oneDay)
		l.erase("a")
		_, err := l.s.Append(t.Context(), l.file("a:1=0"), Source{}, "")
		l.ok(err)
		l.wantLines("2=0")
	}
}

func TestARejectedFileLeavesNoTombstones(t *testing.T) {
	f := newForgetful(t)
	f.keyedTable("a")
	f.add("a", "5@-3=1")
	f.erase("77")
	l := &lineTable{forgetful: f, s: f.named("a")}
	// The file names the erased customer on key 2, and contradicts the row with key 1.
	_, err := l.s.Import(t.Context(), strings.NewReader(f.csv("6@-2=1 77@-2=2")), Source{})
	if !errors.Is(err, ErrOtherSource) {
		t.Fatal(err)
	}
	f.add("a", "5@-3=1 @-2=2")
	f.want("a", "1 2")
}

func TestARepairedKeyIndexKnowsTheSources(t *testing.T) {
	f := newForgetful(t)
	f.keyedTable("a")
	var rows []string
	for key := range 2000 {
		rows = append(rows, fmt.Sprint("5@-3=", key))
	}
	add := func(till string, rows []string) Imported {
		got, err := f.named("a").Import(t.Context(),
			strings.NewReader(f.csv(strings.Join(rows, " "))),
			Source{System: till, Exports: ExportsOrders})
		f.ok(err)
		return got
	}
	add("north", rows)
	add("south", rows[1:])
	spoil(t, f.named("a"), "/1", func(b []byte) { clear(b) })
	f.repaired()
	for _, row := range rows[1:41] {
		// On another day, only the index leads to the stored row.
		if got := add("north", []string{strings.Replace(row, "@-3", "@-9", 1)}); got.Added > 0 {
			t.Fatalf("%s: %s", row, got)
		}
	}
}

func TestAChangedUnitIsNamedInsteadOfTheRowsThatItChanges(t *testing.T) {
	l := newLineTable(t, noGroup...)
	var euros, cents []string
	for n := range 300 {
		euros = append(euros, fmt.Sprintf("a%d:%d=0", n/30, 20+n%50))
		cents = append(cents, fmt.Sprintf("a%d:%d=0", n/30, 100*(20+n%50)))
	}
	l.export(10, strings.Join(euros, " "))
	l.refused(strings.Join(cents, " "), ErrNotImported, "different unit")
}
