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
)

// lineTable is a table without a key. The clock starts on day 0.
type lineTable struct {
	*forgetful
	s      *Store
	header string
}

const (
	labelledLines = `{"name":"t","unit":"row","label":"y","grow":true,"replaceGroups":true,"columns":[
		{"name":"n","kind":"numeric","min":-1e6,"max":1e6},{"name":"y","kind":"boolean"},
		` + orderGroup + lineTime + `
		{"name":"who","kind":"id","hashed":true,"min":1,"max":1e15,"owner":true}]}`
	lineTime = `{"name":"at","kind":"time"},`
)

// These are edits of labelledLines.
var (
	noGroup     = []string{orderGroup, ""}
	noTime      = []string{lineTime, ""}
	notReplaced = []string{`"replaceGroups":true,`, ""}
	delayed     = []string{`"grow"`, `"labelDelay":"30d","grow"`}
	withPending = []string{`"boolean"}`, `"boolean","pending":["sent"]}`}
	ownerGroup  = []string{orderGroup, "", `"owner":true`, `"owner":true,"group":true`}
	purchaseLog = []string{`"grow"`, `"baskets":true,"grow"`, `:1e6}`, `:1e6,"quantity":true}`,
		`"boolean"}`, `"id","min":1,"max":9}`,
		`true}]`, `true,"required":true},
		{"name":"h","kind":"sequence","max":9,"of":"y","by":"who","length":4}]`}
)

func newLineTable(t *testing.T, edits ...string) *lineTable {
	l := &lineTable{forgetful: newForgetful(t), header: "order,who,at,n,y"}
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
	dry, err := l.DryRun(l.t.Context(), "t", nil, l.file(rows), nil, Source{Name: "f"})
	l.ok(err)
	got, err := l.s.Import(l.t.Context(), l.file(rows), Source{Name: "f"})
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

func TestAFileReplacesTheLinesOfItsOrders(t *testing.T) {
	for name, c := range map[string]struct {
		edits                                 []string
		first, second, want, summary, warning string
	}{
		"scattered and identical lines": {nil, "a:1=0 b:2=0 a:1=0", "a:1=0 c:3=0 a:1=0 b:2=1 a:1=0",
			"1=0 1=0 1=0 2=1 3=0", "2 rows added, 1 replaced, 2 unchanged", ""},
		"fewer lines": {nil, "a:1=0 a:2=0 a:3=0 b:4=0", "a:5=0 a:3=0", "3=0 4=0 5=0",
			"1 replaced, 1 unchanged, 1 removed from changed groups", ""},
		"a cut order": {nil, "a:1=0 a:1=0 a:2=0", "a:1=0 a:2=0", "1=0 1=0 2=0",
			"2 unchanged, 1 group only partly in the file, whose other lines stay", ""},
		"a cut order with a new outcome": {nil, "a:1=0 a:2=0 a:3=0", "a:3=1", "1=0 2=0 3=1",
			"1 group only partly in the file, whose other lines stay", ""},
		"an older line that was pending": {withPending, "a:1=1 b:2=0", "a:50=sent b:2=0", "1=1 2=0",
			"0 rows added, 0 replaced, 2 unchanged", ""},
		"a new line that is pending": {withPending, "a:1=1", "a:2=1 a:50=sent", "2=1",
			"1 row added, 1 replaced, 0 unchanged; the table has 1 row waiting for an outcome", ""},
		"a reused number": {nil, "a:1=0", "a1:2=0", "1=0 2=0", "1 row added", ""},
		"no time":         {noTime, "a:1=0", "a1:2=0", "2=0", "1 replaced, 0 unchanged", ""},
		"a credit note":   {purchaseLog, "a:1=1 a:2=2", "a:-1=1", "-1=1 1=1 2=2", "1 row added", ""},
		"another quantity": {purchaseLog, "a:1=1 a:2=2 a:-1=1", "a:3=2", "-1=1 3=2",
			"1 removed from changed groups", ""},
		"baskets without a group": {slices.Concat(noGroup, purchaseLog), "a:1=1 a:1=1 b:1=2",
			"a:1=1 b:1=2 b:1=2 c:1=1", "1=1 1=1 1=1 1=2 1=2", "0 replaced, 2 unchanged", ""},
		"a change without a group": {noGroup, "a:1=0 b:2=0", "a:1=1 b:2=0", "1=0 1=1 2=0",
			"1 row added, 0 replaced, 1 unchanged", "1 row with the time of a stored row"},
		"neither group nor time": {slices.Concat(noGroup, noTime), "a:1=0 b:2=0", "b:2=0 a:1=0",
			"1=0 1=0 2=0 2=0", "2 rows added", "are now stored twice"},
		"undated customers": {slices.Concat(ownerGroup, noTime), "a:1=0", "a:2=0", "1=0 2=0",
			"1 row added", ""},
		"an older schema": {notReplaced, "a:1=0", "a:2=0", "1=0 2=0", "1 row added", ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLineTable(t, c.edits...)
			l.export(1, c.first)
			got := l.export(2, c.second)
			if !strings.HasSuffix(got.String(), c.summary) || !strings.Contains(got.Overlap, c.warning) ||
				c.warning == "" && got.Overlap != "" {
				t.Errorf("%s; warning %q", got, got.Overlap)
			}
			l.wantLines(c.want)
			l.restart()
			l.s = l.named("t")
			l.export(3, c.second)
			l.wantLines(c.want)
		})
	}
}

// Live metrics count a row when it is first seen or matures, so both times must stay.
func TestLinesMatureOnceAndKeepTheirMetadata(t *testing.T) {
	for _, edits := range [][]string{delayed, slices.Concat(delayed, noGroup)} {
		l := newLineTable(t, edits...)
		first := l.export(1, "a:1=0 a:2=0 a:3= b:4=0")
		got := l.export(31, "a:3=0 a:2=1 a:1=0 c31:5=0")
		before := l.wantLines("1=0 2=1 3=0")
		if got.Matured != 3 || got.TableWaiting != 2 ||
			strings.Contains(fmt.Sprint(first.Skipped.Warnings), "never mature") {
			t.Errorf("%s; %v", got, first.Skipped.Warnings)
		}
		wantImported(t, l.export(32, "a:1=0 a:2= a:3=0 d32:6=0"), 1, 0, 3, 0)
		for row, m := range l.wantLines("1=0 2=1 3=0") {
			if m != before[row] || m.FirstSeen != first.Import.Time.Unix() {
				t.Errorf("row %s: %+v, was %+v", row, m, before[row])
			}
		}
	}
}

func TestLinesThroughPostsDeletionsAndErasures(t *testing.T) {
	l := newLineTable(t)
	first := l.export(1, "a:1=0 b:2=0")
	l.export(2, "b:2=0 c:3=0")
	_, err := l.s.Delete(first.Import.ID)
	l.ok(err)
	l.wantLines("3=0")
	l.export(3, "b:2=0 c:3=0")
	_, err = l.s.Append(t.Context(), l.file("c:3=0 c:4=0"), Source{}, "")
	l.ok(err)
	l.wantLines("2=0 3=0 3=0 4=0")
	l.erase("b")
	if got := l.export(4, "b:2=1 c:5=1"); got.Blocked != 1 || got.Removed != 2 {
		t.Error(got)
	}
	l.wantLines("5=1")
}

func TestReplacingGroupsCanBeTurnedOnAndBindsPrivateJobs(t *testing.T) {
	l := newLineTable(t, slices.Concat(noGroup, notReplaced)...)
	l.export(1, "a:1=0 a:2=0 b:3=0")
	l.edit(noGroup...)
	if l.s.HasInherited() {
		t.Error("rows without a group depend on each other")
	}
	l.edit()
	l.export(2, "a:1=0 a:2=0 b:3=0 c:4=0")
	l.header = "order,who,at,y"
	l.export(3, "a:0 a:1")
	l.wantLines("1=0 2=1 3=0 4=0")
	on := l.s.HasInherited()
	l.edit(notReplaced...)
	if !on || !l.s.HasInherited() {
		t.Errorf("rows depend on their group: %v, then %v", on, l.s.HasInherited())
	}
}

func TestRowsWithoutAGroupGainAColumnButRefuseAChange(t *testing.T) {
	l := newLineTable(t, noGroup...)
	l.export(1, "a:1=0 b:2=0 c:3=0")
	strict := Source{Overlap: OverlapRefuse}
	_, err := l.s.Import(t.Context(), l.file("a:1=0 b:2=0 c:3=1"), strict)
	if !errors.Is(err, ErrOverlap) {
		t.Errorf("a changed row: %v", err)
	}
	l.edit(orderGroup, `{"name":"m","kind":"numeric","max":9},`)
	l.header += ",m"
	got, err := l.s.Import(t.Context(), l.file("a:1=0,5 b:2=0,5 d:4=0,5"), strict)
	l.ok(err)
	wantImported(t, got, 1, 2, 0, 0)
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
	wantImported(t, importOrders(t, l.s, file+"bob,"+day+",1,1\n", Source{}), 1, 0, 330, 0)
}

func TestLinesBeyondTheSortBuffer(t *testing.T) {
	tier.Long.Require(t)
	var first, second []byte
	for n := range 40_000 { // one oversized group, and 10,000 orders that shrink
		first = fmt.Appendf(first, "a:%d=0 b-%d:%d=0 ", n, n%10_000, n)
		second = fmt.Appendf(second, "a:%d=0 ", n+5)
		if n >= 10_000 {
			second = fmt.Appendf(second, "b-%d:%d=1 ", n%10_000, n+n/30_000)
		}
	}
	l := newLineTable(t)
	l.export(1, string(first))
	got := l.export(2, string(second))
	wantImported(t, got, 5, 30_000, 39_995, 0)
	if n := l.s.table.State().Imports[0].Rows; got.Removed != 10_000 || n != 70_000 {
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

func TestRestartedGroupNumbersNeedConfirmation(t *testing.T) {
	receipts := func(first, shift int) (rows string) { // 20 receipts of one to three lines
		for n := range 20 {
			for k := range 1 + (n+shift)%3 {
				rows += fmt.Sprintf("%c:%d=%d ", 'a'+n, first+k, n%2)
			}
		}
		return rows
	}
	l := newLineTable(t, noTime...)
	l.export(1, receipts(20, 0))
	l.export(2, receipts(24, 0)) // the same orders, each with changed values
	_, err := l.s.Import(t.Context(), l.file(receipts(28, 1)), Source{})
	if err == nil || !strings.Contains(err.Error(), "the numbers may restart") {
		t.Fatal(err)
	}
	got, err := l.s.Import(t.Context(), l.file(receipts(28, 1)), Source{CSV: readers.CSV{AsIs: true}})
	if err != nil || got.Removed == 0 {
		t.Error(got, err)
	}
}

func TestDatesHaveNoUnit(t *testing.T) {
	for _, edits := range [][]string{nil, notReplaced} {
		l := newLineTable(t, append(edits, lineTime,
			lineTime+`{"name":"due","kind":"numeric","since":"at","duration":"days","max":9999},`)...)
		l.header += ",due"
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
