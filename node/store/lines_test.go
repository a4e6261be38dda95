package store

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// lineTable is a table without a key. The clock starts on day 0.
type lineTable struct {
	*forgetful
	s      *Store
	header string
	src    Source // the flags of the next imports
}

const (
	labelledLines = `{"name":"t","unit":"row","label":"y","grow":true,"columns":[
		{"name":"n","kind":"numeric","min":-1e6,"max":1e6},{"name":"y","kind":"boolean"},
		` + orderGroup + lineTime + `
		{"name":"who","kind":"id","hashed":true,"min":1,"max":1e15,"owner":true}]}`
	lineTime = `{"name":"at","kind":"time"},`
)

// These are edits of labelledLines.
var (
	noGroup = []string{orderGroup, ""}
	noTime  = []string{lineTime, ""}
	// A stored schema may have this key, which has no effect.
	replaceGroups = []string{`"grow"`, `"replaceGroups":true,"grow"`}
	delayed       = []string{`"grow"`, `"labelDelay":"30d","grow"`}
	withPending   = []string{`"boolean"}`, `"boolean","pending":["sent"]}`}
	ownerGroup    = []string{orderGroup, "", `"owner":true`, `"owner":true,"group":true`}
	purchaseLog   = []string{`"grow"`, `"baskets":true,"grow"`, `:1e6}`, `:1e6,"quantity":true}`,
		`"boolean"}`, `"id","min":1,"max":9}`,
		`true}]`, `true,"required":true},
		{"name":"h","kind":"sequence","max":9,"of":"y","by":"who","length":4}]`}
)

func newLineTable(t *testing.T, edits ...string) *lineTable {
	l := &lineTable{forgetful: newForgetful(t), header: "order,who,at,n,y", src: Source{Name: "f"}}
	l.edit(edits...)
	return l
}

func (l *lineTable) edit(edits ...string) {
	var err error
	text := strings.NewReplacer(edits...).Replace(labelledLines)
	l.s, err = l.SetSchema("", nodetest.ParseSchema(l.t, text))
	l.ok(err)
}

// file returns an export for rows such as "a2:7=1": order and customer a, day 2, n 7, label 1.
func (l *lineTable) file(rows string) *strings.Reader {
	text := []byte(l.header + "\n")
	for _, row := range strings.Fields(rows) {
		var day int
		_, _ = fmt.Sscanf(row[1:], "%d", &day)
		_, values, _ := strings.Cut(strings.Replace(row, "=", ",", 1), ":")
		text = fmt.Appendf(text, "%c,%[1]c,%s,%s\n", row[0],
			l.start.AddDate(0, 0, day).Format(time.RFC3339), values)
	}
	return strings.NewReader(string(text))
}

// export imports rows on a given day, and checks that a dry run predicts the result.
func (l *lineTable) export(day int, rows string) Imported {
	l.t.Helper()
	l.now = l.start.AddDate(0, 0, day)
	dry, err := l.DryRun(l.t.Context(), "t", nil, l.file(rows), nil, l.src)
	l.ok(err)
	got, err := l.s.Import(l.t.Context(), l.file(rows), l.src)
	l.ok(err)
	if !strings.HasSuffix(got.String(), dry.String()) {
		l.t.Errorf("dry run: %s; import: %s", dry, got)
	}
	return got
}

// wantLines checks the stored rows that are not waiting, and returns their metadata.
func (l *lineTable) wantLines(want string) map[string]Meta {
	l.t.Helper()
	sn, all, metas := l.s.Snapshot(), []string{}, map[string]Meta{}
	defer sn.Close()
	l.ok(sn.Scan(func(row schemas.Row, m *Meta) error {
		text := fmt.Sprintf("%v=%v", row[0], row[1])
		all, metas[text] = append(all, text), *m
		return nil
	}))
	slices.Sort(all)
	if got := strings.Join(all, " "); got != want {
		l.t.Errorf("rows %q; want %q", got, want)
	}
	return metas
}

// refused checks that an import fails with the given error, and changes nothing.
func (l *lineTable) refused(rows string, want error, text ...string) {
	l.t.Helper()
	before := l.s.Revision()
	_, err := l.s.Import(l.t.Context(), l.file(rows), l.src)
	if !errors.Is(err, want) || l.s.Revision() != before {
		l.t.Fatalf("%v; want %v", err, want)
	}
	nodetest.WantError(l.t, err, text...)
}

// In each case, the second file is refused if `asked` is set, and then imported with that
// declaration.
func TestAFileUpdatesTheRecordsThatItRepeats(t *testing.T) {
	dayLog := slices.Concat(noGroup, purchaseLog)
	for name, c := range map[string]struct {
		edits               []string
		first, second       string
		asked               Exports
		want, summaryEnding string
	}{
		"scattered and identical lines": {nil, "a:1=0 b:2=0 a:1=0", "a:1=0 c:3=0 a:1=0 b:2=1 a:1=0",
			"",
			"1=0 1=0 1=0 2=1 3=0", "2 rows added, 1 replaced, 2 unchanged"},
		"a stored schema's key": {replaceGroups, "a:1=0", "a:1=1", "", "1=1",
			"1 replaced, 0 unchanged"},
		"an exchanged line": {nil, "a:1=0 a:2=0 a:3=0", "a:1=0 a:2=0 a:4=0", "", "1=0 2=0 4=0",
			"1 row added, 0 replaced, 2 unchanged, 1 removed"},
		"a cancelled order": {nil, "a:1=0 b:2=0 c:3=0", "a:1=0 c:3=0", ExportsComplete, "1=0 3=0",
			"2 unchanged, 1 removed"},
		"only changed orders": {nil, "a:1=0 a:2=0 b:3=0", "a:1=1", ExportsOrders, "1=1 3=0",
			"1 replaced, 0 unchanged, 1 removed"},
		"only changed lines": {nil, "a:1=0 a:2=0 b:3=0", "a:1=1", ExportsRows, "1=1 2=0 3=0",
			"1 replaced, 0 unchanged"},
		"an order that is cut at the file's start": {nil, "a:1=0 a:2=0 b1:3=0",
			"a:2=0 b1:3=0 c2:4=0", "",
			"1=0 2=0 3=0 4=0", "1 row added, 0 replaced, 2 unchanged"},
		"a line that is pending again": {withPending, "a:1=1 b:2=0", "a:1=sent b:2=0", "",
			"1=1 2=0",
			"0 rows added, 0 replaced, 2 unchanged"},
		"a line without its outcome": {nil, "a:1=1 b:2=0", "a:1= b:2=0", "", "1=1 2=0",
			"1 unchanged, 1 row without an outcome skipped"},
		"a reused number": {nil, "a:1=0", "a1:2=0", "", "1=0 2=0", "1 row added"},
		"no time": {noTime, "a:1=0 b:2=0", "a1:1=1 b:2=0", ExportsOrders, "1=1 2=0",
			"1 replaced, 1 unchanged"},
		"a credit note": {purchaseLog, "a:1=1 a:2=2", "a:1=1 a:2=2 a:-1=1", "", "-1=1 1=1 2=2",
			"1 row added, 0 replaced, 2 unchanged"},
		"another quantity": {purchaseLog, "a:1=1 a:2=2", "a:3=2 a:1=1", "", "1=1 3=2",
			"1 replaced, 1 unchanged"},
		"more sales on the same day": {dayLog, "a:1=1 b:1=2", "b:1=2 c:1=1", ExportsRows,
			"1=1 1=1 1=2 1=2", "2 rows added"},
		"the same day again, with more sales": {dayLog, "a:1=1 b:1=2", "a:1=1 b:1=2 c:1=1",
			ExportsComplete,
			"1=1 1=1 1=2", "1 row added, 0 replaced, 2 unchanged"},
		"an outcome without a group": {noGroup, "a:1=0 b:2=0", "a:1=1 b:2=0", "", "1=1 2=0",
			"1 replaced, 1 unchanged"},
		"neither group nor time": {slices.Concat(noGroup, noTime), "a:1=0 b:2=0", "b:2=0 a:1=0", "",
			"1=0 2=0", "0 rows added, 0 replaced, 2 unchanged"},
		"undated customers": {slices.Concat(ownerGroup, noTime), "a:1=0", "a:2=0", "", "1=0 2=0",
			"1 row added"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLineTable(t, c.edits...)
			l.export(3, c.first)
			if c.asked != "" {
				l.refused(c.second, ErrUndeclared)
				l.src.Exports = c.asked
			}
			if got := l.export(4, c.second); !strings.HasSuffix(got.String(), c.summaryEnding) {
				t.Error(got)
			}
			l.wantLines(c.want)
			l.restart()
			l.s = l.named("t")
			l.src.Exports = ""
			for _, again := range []string{c.second, c.first} {
				if got := l.export(5, again); !got.Already {
					t.Errorf("%s again: %s", again, got)
				}
			}
			l.wantLines(c.want)
		})
	}
}

func TestARefusalGivesCountsAndTheEarlierFile(t *testing.T) {
	l := newLineTable(t)
	l.src.Name = "north-0412.csv"
	l.export(9, "a:1=0 b1:2=0 b1:3=0 c1:4=0 d2:5=0 e3:6=1")
	l.src.Name = "next.csv"
	l.refused("a:1=0 d2:5=0 e3:6=1", ErrUndeclared,
		"next.csv lacks 2 orders that north-0412.csv had for the same days")
	l.src.Exports = ExportsComplete
	l.refused("f:7=0 g3:8=0", ErrOtherSource, "would remove or contradict 4 of the 4 rows")
	l.refused("a:1=1 b1:2=0 b1:3=0 c1:4=0 d2:5=0", ErrOlderFile, "bring back 1 row")
	l.src.System = "Till 2"
	l.export(9, "f:7=0 g3:8=0")
	l.src.System = "till 3"
	l.refused("f:7=0 g3:8=0", ErrNotImported, "for another source")
	l.src = Source{Replace: true}
	l.export(9, "b1:2=1")
	l.wantLines("1=0 2=1 5=0 6=1 7=0 8=0")
}

func TestSkippedRowsProtectTheirRecords(t *testing.T) {
	for _, edits := range [][]string{nil, noGroup} {
		l := newLineTable(t, edits...)
		l.src = Source{Exports: ExportsComplete, CSV: readers.CSV{SkipBad: 1}}
		l.export(9, "a:1=0 b1:2=0 c2:3=0 d3:4=0 e3:5=0")
		if got := l.export(9, "a:1=0 b1:x=0 d3:4=0 e3:5=0"); got.Removed != 1 {
			t.Error(got)
		}
		l.wantLines("1=0 2=0 4=0 5=0")
	}
}

func TestAWrongDateDoesNotMakeLaterFilesOld(t *testing.T) {
	l := newLineTable(t)
	l.export(3, "a:1=0 b1:2=0 c9000:3=0")
	l.export(3, "a:1=1 b1:2=0 d2:4=0")
	l.wantLines("1=1 2=0 3=0 4=0")
}

// Live metrics count a row when it is first seen or matures, so both times must stay.
func TestLinesMatureOnceAndKeepTheirMetadata(t *testing.T) {
	for _, edits := range [][]string{delayed, slices.Concat(delayed, noGroup)} {
		l := newLineTable(t, edits...)
		l.src.Exports = ExportsOrders
		first := l.export(1, "a:1=0 a:2=0 a:3= b:4=0")
		got := l.export(31, "a:3=0 a:2=1 a:1=0 c31:5=0")
		before := l.wantLines("1=0 2=1 3=0")
		if got.Matured != 3 || got.TableWaiting != 2 ||
			strings.Contains(fmt.Sprint(first.Skipped.Warnings), "never mature") {
			t.Errorf("%s; %v", got, first.Skipped.Warnings)
		}
		wantImported(t, l.export(32, "a:1=0 a:2= a:3=0 d32:6=0"), 1, 0, 3)
		for row, m := range l.wantLines("1=0 2=1 3=0") {
			engine.SetOrigin(&m, engine.OriginOf(new(before[row])))
			if m != before[row] || m.FirstSeen != first.Import.Time.Unix() {
				t.Errorf("row %s: %+v, was %+v", row, m, before[row])
			}
		}
	}
}

func TestLinesThroughPostsDeletionsAndErasures(t *testing.T) {
	l := newLineTable(t)
	first := l.export(3, "a:1=0 b1:2=0")
	l.export(3, "b1:2=0 c2:3=0")
	deleted, err := l.s.Delete(first.Import.ID)
	if err != nil || deleted.Rows != 2 || deleted.Shared != 1 {
		t.Errorf("%+v, %v", deleted, err)
	}
	l.wantLines("2=0 3=0")
	_, err = l.s.Append(t.Context(), l.file("c2:3=0 c2:4=0 d2:5=0"), Source{}, "")
	l.ok(err)
	l.wantLines("2=0 3=0 4=0 5=0")
	l.erase("b")
	if got := l.export(4, "b1:2=1 c2:3=0 c2:4=1"); got.Blocked != 1 || got.Added+got.Removed != 0 {
		t.Error(got)
	}
	l.wantLines("3=0 4=1 5=0")
}

func TestOrderNumbersAndRemovalsBindPrivateJobs(t *testing.T) {
	l := newLineTable(t, noGroup...)
	l.export(1, "a:1=0 a:2=0 b:3=0")
	if l.s.HasInherited() || l.s.CheckStableSplit() != nil {
		t.Error("rows without a group depend on each other")
	}
	l.edit()
	l.export(2, "a:1=0 a:2=0 b:3=0 c:4=0")
	l.wantLines("1=0 2=0 3=0 4=0")
	if !l.s.HasInherited() {
		t.Error("the lines of an order are independent")
	}
	for _, src := range []Source{{Exports: ExportsComplete}, {Replace: true}} {
		l.src = src
		l.export(3, "d1:5=0")
		l.src = Source{Exports: ExportsOrders}
		l.export(3, "e2:6=0")
		nodetest.WantError(t, l.s.CheckStableSplit(), "--exports complete or --replace")
		for _, r := range l.s.List() {
			_, err := l.s.Delete(r.ID)
			l.ok(err)
		}
		l.export(3, "e2:6=0")
		l.ok(l.s.CheckStableSplit())
	}
}

func TestAPolicyAcceptsOnlyOverlapsOfEqualRowsWithoutIDs(t *testing.T) {
	l := newLineTable(t, noGroup...)
	l.src = Source{OnlyEqualOverlaps: true, Exports: ExportsOrders}
	l.export(1, "a:1=0 b:2=0 c:3=0")
	l.refused("a:1=0 b:2=0 c:3=1", ErrOverlap, "changes or lacks 1 row")
	l.refused("a:1=0 b:2=0 c:4=0", ErrOverlap, "changes or lacks 1 row")
	wantImported(t, l.export(2, "a:1=0 b:2=0 c:3=0 d1:4=0"), 1, 0, 3)
}

func TestAGuestsLinesStayWithoutACustomer(t *testing.T) {
	l := newLineTable(t, noGroup...)
	file, day := "who,at,n,y\n", l.start.Format(time.RFC3339)
	for n := range 300 {
		if n%10 == 0 { // a customer's row that looks like a guest's
			file += fmt.Sprintf("ann,%s,%d,0\n", day, n)
		}
		file += fmt.Sprintf("NA,%s,%d,0\n", day, n)
	}
	importOrders(t, l.s, file, Source{})
	wantImported(t, importOrders(t, l.s, file+"bob,"+day+",1,1\n",
		Source{Exports: ExportsComplete}), 1, 0, 330)
}

func TestLinesBeyondTheSortBuffer(t *testing.T) {
	tier.Long.Require(t)
	var first, second []byte
	for n := range 40_000 { // one very large order, and 10,000 orders that lose a line
		first = fmt.Appendf(first, "a:%d=0 b-%d:%d=0 ", n, n%10_000, n)
		second = fmt.Appendf(second, "a:%d=0 ", n+5)
		if n >= 10_000 {
			second = fmt.Appendf(second, "b-%d:%d=1 ", n%10_000, n)
		}
	}
	l := newLineTable(t)
	l.src.Exports = ExportsOrders
	l.export(1, string(first))
	got := l.export(2, string(second))
	wantImported(t, got, 5, 30_000, 39_995)
	if n := l.s.table.State().Len(); got.Removed != 10_005 || n != 70_000 {
		t.Errorf("%s; %d rows are left", got, n)
	}
}

func TestAMarkerIsNoCustomer(t *testing.T) {
	for who, want := range map[string][2]int{ // stored rows, and rows of the customer NA
		``: {3, 0}, `,"required":true`: {1, 0}, `,"key":true`: {3, 1},
	} {
		l := newLineTable(t, orderGroup, "", lineTime, "", `"grow":true,`, "", `true}]`, `true`+who+`}]`)
		got := importOrders(t, l.s, "who,n,y\nNA,1,0\n null,2,0\nann,3,1\n", Source{})
		importOrders(t, l.s, "who,n,y\nN/A,4,0\n", Source{})
		l.erase("NA")
		left := l.s.table.State().Imports[0].Rows
		if got.Added != want[0] || got.Added-left != want[1] {
			t.Errorf("%s: %s, and %d left after the erasure", who, got, left)
		}
	}
	s := nodetest.ParseSchema(t, strings.Replace(labelledLines, `"group"`, `"entity"`, 1))
	// An entity may be a region called NA.
	for name, missing := range map[string]bool{"who": true, "order": false} {
		into := make([]float64, 2)
		must(t, schemas.FromInput(s, schemas.ColumnIndex(s, name), "NA", into, nil))
		if math.IsNaN(into[0]) != missing {
			t.Errorf("a request's %s is %v", name, into)
		}
	}
}

func TestDatesHaveNoUnit(t *testing.T) {
	for _, edits := range [][]string{nil, noGroup} {
		l := newLineTable(t, append(edits, lineTime,
			lineTime+`{"name":"due","kind":"numeric","since":"at","duration":"days","max":9999},`)...)
		l.header += ",due"
		l.src.Exports = ExportsComplete
		rows := ""
		for n := range 300 {
			days := (1 + n%7) * (1 + n/200*99)
			rows += fmt.Sprintf("a-%d:1=0,%s ", n, l.start.AddDate(0, 0, days-n).Format(time.RFC3339))
			if n == 199 || n == 299 {
				if got := l.export(1, rows); strings.Contains(fmt.Sprint(got.Skipped.Warnings), "due") {
					t.Error(got.Skipped.Warnings)
				}
			}
		}
	}
}

func TestAnOlderExportOfTheSameDayUndoesNothing(t *testing.T) {
	l := newLineTable(t)
	l.now = l.start.AddDate(0, 0, 2)
	// export imports orders such as "9=1": the hour, which is also the number, and the label.
	export := func(orders string, src Source) error {
		text := l.header + "\n"
		for _, order := range strings.Fields(orders) {
			hour, label, _ := strings.Cut(order, "=")
			text += fmt.Sprintf("o%s,ann,%sT%02[1]s:00:00Z,%[1]s,%[3]s\n", hour,
				l.start.Format(time.DateOnly), label)
		}
		_, err := l.s.Import(t.Context(), strings.NewReader(text), src)
		return err
	}
	l.ok(export("1=0 3=1 4=0 5=0 9=0", Source{Exports: ExportsComplete}))
	for undone, older := range map[string]string{
		"a return":       "1=0 3=0 4=0 5=0",
		"a cancellation": "1=0 2=0 3=1 4=0 5=0",
		"a late order":   "1=0 3=1 5=0",
	} {
		if err := export(older, Source{}); !errors.Is(err, ErrOlderFile) {
			t.Errorf("a file from before %s: %v", undone, err)
		}
	}
	l.ok(export("0=0 1=0 3=1", Source{}))
	l.ok(export("0=0 1=1 3=1 4=0 5=0 9=0", Source{}))
	l.wantLines("0=0 1=1 3=1 4=0 5=0 9=0")
}
