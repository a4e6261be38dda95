package store

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/table"
)

// returns is a table of orders whose labels are final after 30 days. The clock starts on day 0.
type returns struct {
	*forgetful
	s *Store
}

func returnsSchema(t testing.TB, delay, id string) *schemas.Schema {
	return nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y","labelDelay":"`+delay+`",
		"columns":[{"name":"id","kind":"numeric","max":999`+id+`},{"name":"at","kind":"time"},
		{"name":"who","kind":"id","min":1,"max":999,"owner":true},{"name":"y","kind":"boolean"}]}`)
}

const keyedID = `,"key":true`

func newReturns(t *testing.T, delay, id string) *returns {
	r := &returns{forgetful: newForgetful(t)}
	var err error
	r.s, err = r.SetSchema("", returnsSchema(t, delay, id))
	r.ok(err)
	return r
}

func (r *returns) day(n int) time.Time { return r.start.AddDate(0, 0, n) }

// file returns an export for rows such as "7@2=1": order 7 of customer 7, on day 2, was returned.
func (r *returns) file(rows string) *strings.Reader {
	text := "id,at,who,y\n"
	for _, row := range strings.Fields(rows) {
		id, rest, _ := strings.Cut(row, "@")
		at, label, _ := strings.Cut(rest, "=")
		var day int
		if _, err := fmt.Sscan(at, &day); err == nil {
			at = r.day(day).Format(time.RFC3339)
		}
		text += fmt.Sprintf("%s,%s,%[1]s,%[3]s\n", id, at, label)
	}
	return strings.NewReader(text)
}

func (r *returns) export(day int, rows string) Imported {
	r.t.Helper()
	r.now = r.day(day)
	src := Source{Name: "orders.csv", Part: Train, Exports: ExportsOrders}
	src.CSV.AsIs = true
	got, err := r.s.Import(r.t.Context(), r.file(rows), src)
	r.ok(err)
	return got
}

// wantRows checks the rows that ordinary and private jobs train on, and the number that wait.
func (r *returns) wantRows(ordinary, private string, waiting int) {
	r.t.Helper()
	text := func(rows []schemas.Row, err error) string {
		r.ok(err)
		var all []string
		for _, row := range rows {
			all = append(all, fmt.Sprintf("%v=%v", row[0], row[3]))
		}
		slices.Sort(all)
		return strings.Join(all, " ")
	}
	got, hidden := text(r.s.Rows(Train)), text(r.s.PrivateRows(r.s.Schema()))
	summary := r.Tables.List()[0]
	if got != ordinary || hidden != private || summary.Waiting != waiting ||
		summary.Rows[Train] != len(strings.Fields(ordinary)) {
		r.t.Errorf("rows %q, private rows %q, %+v; want %q, %q and %d waiting", got, hidden, summary,
			ordinary, private, waiting)
	}
}

func (r *returns) wantWarning(all []string, want string) {
	r.t.Helper()
	if text := strings.Join(all, "\n"); !strings.Contains(text, want) || want == "" && text != "" {
		r.t.Errorf("warnings %q, want %q", text, want)
	}
}

func TestALabelCountsOnceItIsReportedAfterItsDelay(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	got := r.export(2, "1@0=0 2@0=0 3@1= 4@2=1")
	if !strings.HasSuffix(got.String(), "4 rows added; the table has 4 rows waiting for an outcome") {
		t.Error(got)
	}
	r.wantRows("", "", 4)
	r.wantWarning(r.s.RowWarnings(), "")

	// Order 2 is never exported again, and order 3 still has no label.
	got = r.export(40, "1@0=0 3@1= 4@2=0 5@40=0")
	if got.Matured != 2 || got.TableWaiting != 3 || got.Unchanged != 2 || got.Replaced != 1 {
		t.Errorf("%+v", got)
	}
	r.wantWarning(got.Skipped.Warnings, "orders.csv lacks 1 waiting row whose label delay has ended")
	r.wantRows("1=0 4=0", "1=0 4=0", 3)
	r.wantWarning(r.s.RowWarnings(), "1 row past the label delay whose final outcome was never")
	r.wantWarning(r.s.RowWarnings(), "1 row past the label delay without a label")

	r.restart()
	r.s = r.named("t")
	for day, want := range []int{29: 0, 30: 1} {
		if n, err := r.s.Complete(t.Context(), r.day(day)); err != nil || n != want {
			t.Errorf("complete until day %d: %d rows, %v", day, n, err)
		}
	}
	// A declaration cannot reach beyond today.
	_, err := r.s.Complete(t.Context(), r.day(99))
	r.ok(err)
	r.wantRows("1=0 2=0 4=0", "1=0 2=0 4=0", 2)
}

func TestAFileIsAsRecentAsItsNewestPlausibleRow(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	r.export(100, "1@0=0 2@20=0 3@30=1 4@9000=0 5@=1")
	r.wantRows("1=0", "1=0 2=0 3=1", 4)
	r.wantWarning(r.s.RowWarnings(), "1 row without a time")
}

// Order 9 changes which rows are mature, but not what a private job reads of the other rows.
func TestPrivateRowsDoNotDependOnOtherRows(t *testing.T) {
	for other, ordinary := range map[string]string{"": "", " 9@40=": "1=0 2=1 3=0"} {
		r := newReturns(t, "30d", keyedID)
		r.export(2, "1@0=0 2@0=0 4@2=0")
		r.export(40, "1@0=0 2@0=1 3@1=0"+other)
		r.wantRows(ordinary, "1=0 2=1 3=0", map[string]int{"": 4, " 9@40=": 2}[other])
	}
}

func TestAnOlderExportKeepsMatureLabels(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	const older, newer = "1@0=0 2@0= 3@0=0", "1@0=0 2@0=1 3@0=1 4@35=0"
	r.export(2, older)
	r.export(35, newer)
	r.export(36, older)
	r.wantRows("1=0 2=1 3=1", "1=0 2=1 3=1", 1)
	// Among changes, the outdated label of order 3 replaces the stored one, but does not count.
	r.export(36, "2@0= 1@0=0 3@0=0")
	r.wantRows("1=0 2=1", "1=0 2=1 3=0", 2)
	r.export(37, "4@35=0 1@0=0 2@0=1 3@0=1")
	r.wantRows("1=0 2=1 3=1", "1=0 2=1 3=1", 1)
}

func TestADeclarationMaturesRowsThatNoExportRepeats(t *testing.T) {
	r := newReturns(t, "30d", "")
	r.export(40, "1@0=0 2@35=1")
	r.wantRows("1=0", "1=0", 1)
	r.now = r.day(70)
	_, err := r.s.Complete(t.Context(), r.now)
	r.ok(err)
	r.wantRows("1=0 2=1", "1=0 2=1", 0)
	_, err = newReturns(t, "", "").s.Complete(t.Context(), r.now)
	if !errors.Is(err, table.ErrNoLabelDelay) {
		t.Errorf("without a label delay: %v", err)
	}
}

func TestBatchesAreAsRecentAsTheirArrival(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	send := func(day int, rows string) Appended {
		r.now = r.day(day)
		got, err := r.s.Append(t.Context(), r.file(rows), Source{Part: Train}, "")
		r.ok(err)
		return got
	}
	send(0, "1@0=0 2@0=")
	sn := r.s.Snapshot()
	defer sn.Close()
	if got := send(30, "1@0=0"); got.Matured != 1 || got.TableWaiting != 1 || sn.Err() != nil {
		t.Errorf("%+v; the snapshot reports %v", got, sn.Err())
	}
	send(31, "2@0=1 3@31=0")
	r.wantRows("1=0 2=1", "1=0 2=1", 1)
	// The batches are still in the journal.
	if got := killed(t, r.s).List()[0]; got.Rows != 3 || got.Train != 2 || got.Waiting != 1 {
		t.Errorf("after a crash: %+v", got)
	}
}

func TestEarlyFeedbackWaitsUntilItIsRepeated(t *testing.T) {
	for _, id := range []string{keyedID, ""} {
		r := newReturns(t, "30d", id)
		report := func(day, order int, label float64) (Taken, error) {
			r.now = r.day(day)
			row := schemas.Row{float64(order), float64(r.start.Unix()), 1, label}
			outcome := Outcome{ID: fmt.Sprint(order), Rows: []schemas.Row{row}}
			return r.s.AddOutcomes([]Outcome{outcome}, false, r.now)
		}
		want := func(day, order int, label float64, waiting, matured, stored int) {
			t.Helper()
			got, err := report(day, order, label)
			if n := r.Tables.List()[0].Waiting; err != nil || got.Waiting != waiting ||
				got.Matured != matured || n != stored {
				t.Errorf("day %d, order %d: %+v, %v; %d rows wait", day, order, got, err, n)
			}
		}
		want(1, 1, 0, 1, 0, 1)
		want(1, 2, 0, 1, 0, 2)
		want(5, 2, 1, 1, 0, 2)
		want(30, 1, 0, 0, 1, 1)
		want(30, 2, 0, 0, 1, 0)
		want(30, 3, 1, 0, 0, 0)
		if _, err := report(31, 2, 1); !errors.Is(err, ErrAnswered) {
			t.Errorf("a final label was changed without replace: %v", err)
		}
	}
}

func TestFeedbackLabelsAnImportedOpenOrder(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	r.export(0, "1@0= 2@0=0")
	r.now = r.day(30)
	for order, label := range map[float64]float64{1: 1, 2: 0} {
		row := schemas.Row{order, float64(r.start.Unix()), order, label}
		r.ok(r.s.AddExample(fmt.Sprint(order), row, r.now))
	}
	r.wantRows("1=1 2=0", "1=1 2=0", 0)
}

func TestWaitingRowsAreShownErasedExpiredAndBackedUp(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	r.export(40, "1@0=1 2@20= 3@39= 4@40=0")
	if rows := r.owner("3").Tables[0].Rows; len(rows) != 1 || !rows[0].Waiting ||
		rows[0].Part != Train || rows[0].Values["y"] != nil {
		t.Errorf("shown: %+v", rows)
	}
	copied := openTestStore(t, t.TempDir())
	r.ok(backupOf(t, r.s)(copied))
	if got := copied.List()[0]; got.Rows != 4 || got.Train != 1 || got.Waiting != 3 {
		t.Errorf("restored: %+v", got)
	}
	r.erase("4")
	r.wantRows("1=1", "1=1", 2)
	r.keep.All = 10 * 24 * time.Hour
	r.ok(r.SetKeep(r.keep))
	_, err := r.Expire(t.Context(), Sweep{})
	r.ok(err)
	r.wantRows("", "", 1)
}

func TestATableGainsALabelDelay(t *testing.T) {
	r := newReturns(t, "", keyedID)
	r.export(50, "1@0=0 2@15=1 3@40=0")
	for _, c := range []struct {
		delay, rows string
	}{{"20d", "1=0 2=1"}, {"30d", "1=0"}, {"", "1=0"}} {
		r.ok(r.s.SetSchema(returnsSchema(t, c.delay, keyedID)))
		r.wantRows(c.rows, "1=0 2=1", 3-len(strings.Fields(c.rows)))
	}
	for delay, want := range map[string]string{"": "", "30d": "", "31d": "the job has labelDelay 31d"} {
		r.wantWarning(slices.DeleteFunc([]string{Misfit(r.s.Schema(), returnsSchema(t, delay, ""))},
			func(s string) bool { return s == "" }), want)
	}
	if Misfit(returnsSchema(t, "", ""), returnsSchema(t, "1d", "")) == "" {
		t.Error("a table without a label delay accepts a job that has one")
	}
}

func TestFeedbackWithoutATimeIsDatedByItsFirstArrival(t *testing.T) {
	for _, id := range []string{keyedID, ""} {
		r := newReturns(t, "30d", id)
		r.export(0, "2@0=0")
		r.erase("2")
		report := func(day int, order float64) Taken {
			r.now = r.day(day)
			rows := []schemas.Row{{order, math.NaN(), order, 1}}
			got, err := r.s.AddOutcomes([]Outcome{{ID: fmt.Sprint(order), Rows: rows}}, false, r.now)
			r.ok(err)
			return got
		}
		first, erased, second := report(5, 1), report(5, 2), report(35, 1)
		if first.Waiting != 1 || erased.Blocked != 1 || second.Matured != 1 {
			t.Errorf("first %+v, erased %+v, second %+v", first, erased, second)
		}
	}
}

func TestWarningsOfAnUnchangedTableAreCachedButFollowTheClock(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	for order := range 20 {
		r.export(0, fmt.Sprintf("%d@0=0", order+1))
	}
	// Reading a block allocates.
	if n := testing.AllocsPerRun(5, func() { r.s.RowWarnings() }); n >= 20 {
		t.Errorf("%v allocations for 20 blocks", n)
	}
	r.wantWarning(r.s.RowWarnings(), "")
	r.now = r.day(38)
	r.wantWarning(r.s.RowWarnings(), "20 rows past the label delay")
	r.erase("1")
	r.wantWarning(r.s.RowWarnings(), "19 rows past the label delay")
}

func TestARowWithoutALabelStillCorrectsTheStoredOne(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	r.export(40, "1@0=1 2@20=0 3@40=0")
	r.now = r.day(60)
	text := fmt.Sprintf("id,at,who,y\n1,%s,7,\n2,%s,8,\n3,%s,3,\n", r.day(0).Format(time.RFC3339),
		r.day(20).Format(time.RFC3339), r.day(40).Format(time.RFC3339))
	got, err := r.s.Append(t.Context(), strings.NewReader(text), Source{}, "")
	if err != nil || got.Replaced != 2 || got.Unchanged != 1 {
		t.Errorf("%+v, %v", got, err)
	}
	r.wantRows("1=1", "1=1", 2) // order 2's provisional label was not reported again
	r.erase("7")
	r.erase("8")
	r.wantRows("", "", 1)
}

func TestAnExportMayCorrectTheTimesOfFeedback(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	r.now = r.day(5)
	file := ""
	for order := 1.; order <= 60; order++ {
		rows := []schemas.Row{{order, math.NaN(), order, 1}}
		_, err := r.s.AddOutcomes([]Outcome{{ID: fmt.Sprint(order), Rows: rows}}, false, r.now)
		r.ok(err)
		file += fmt.Sprintf("%v@3=1 ", order)
	}
	got, err := r.s.Import(t.Context(), r.file(file), Source{Name: "orders.csv"})
	if err != nil || got.Replaced != 60 || len(got.Skipped.Warnings) > 0 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestLabelsAreStuckOnlyIfNewerRowsLackThem(t *testing.T) {
	r := newReturns(t, "30d", keyedID)
	for _, c := range []struct {
		rows string
		want int
	}{{"1@0=0 2@1=", 0}, {"3@40=0", 2}, {"1@0=0 2@1=1 3@40=0", 0}, {"4@=1", 1}} {
		r.export(100, c.rows)
		if got := r.s.StuckLabels(); len(got) != c.want {
			t.Errorf("after %s: %q", c.rows, got)
		}
	}
}

func TestPendingRowsWaitForTheirOutcome(t *testing.T) {
	for _, delay := range []string{"", "30d"} {
		r, schema := newReturns(t, delay, keyedID), returnsSchema(t, delay, keyedID)
		label := schema.LabelColumn()
		label.OneOf, label.NoneOf = []string{"lost"}, []string{"paid"}
		r.ok(r.s.SetSchema(schema))
		r.export(40, "1@0=lost 2@0=sent 3@0=sent 4@40=sent")
		r.wantRows("1=1", "1=1", 3)
		// Order 3 is never reported again, and does not become a negative.
		r.export(99, "1@0=sent 2@0=paid 5@99=sent")
		r.wantRows("1=1 2=0", "1=1 2=0", 3)
	}
}
