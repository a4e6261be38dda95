package totals

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
)

var (
	monday = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	later  = monday.AddDate(3, 0, 0)
)

func date(day int) string { return monday.AddDate(0, 0, day).Format(time.DateOnly) }

func jobOf(t *testing.T, step, horizon, zone string) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{Name: "lines", Unit: "line", Label: "n", History: &schemas.History{
		By: []string{"item"}, Step: step, Horizon: horizon, Totals: true, Plans: []string{"offer"}},
		Columns: []schemas.Column{{Name: "at", Kind: schemas.Time, Zone: zone}, {Name: "item", Entity: true},
			{Name: "n", Kind: schemas.Numeric, Min: -99, Max: 999},
			{Name: "offer", Kind: schemas.Numeric, Max: 1}}}
	s.Complete()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s.WithoutKeys()
}

// rowsOf parses lines of the form "time,item,quantity,offer". Later values may be absent.
func rowsOf(t *testing.T, s *schemas.Schema, lines ...string) (rows []schemas.Row) {
	t.Helper()
	for _, line := range lines {
		row := schemas.NewTerms(&schemas.Schema{}, s).Convert(nil)
		for i, text := range strings.Split(line, ",") {
			c := &s.Columns[i]
			if err := schemas.FromText(c, text, extentOf(s, c.Name).of(row)); err != nil {
				t.Fatal(err)
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// daily returns, for each day from `from` to before `to`, its date followed by each suffix.
func daily(from, to int, suffixes ...string) (lines []string) {
	for day := from; day < to; day++ {
		for _, suffix := range suffixes {
			lines = append(lines, date(day)+suffix)
		}
	}
	return lines
}

func TestKnownSteps(t *testing.T) {
	shop := daily(0, 28, "T09:10:00Z,a,1", "T18:10:00Z,a,2")
	var sixDayWeeks [][]string
	for week := range 4 {
		sixDayWeeks = append(sixDayWeeks, daily(7*week, 7*week+6, ",a,1"))
	}
	type files = [][]string
	for name, c := range map[string]struct {
		step, zone string
		files      files
		now        time.Time
		want       string // the last four totals of item a, and the next step
	}{
		"zeros and returns": {"1d", "UTC", files{{"2024-01-01,a,5", "2024-01-03,a,1", "2024-01-01,a,-2",
			"2024-01-04,b,1"}}, later, "[3 0 1 0] 2024-01-05"},
		"between imports": {"1d", "UTC", files{shop, daily(30, 31, "T18:00:00Z,a,1")}, later,
			"[3 NaN NaN 1] 2024-02-01"},
		"one late line": {"1d", "UTC", files{shop, {date(2) + ",a,1", date(60) + "T18:00:00Z,a,1"}}, later,
			"[NaN NaN NaN 1] 2024-03-02"},
		"a late line beside a whole day": {"1d", "UTC", files{shop, append(slices.Repeat(
			daily(35, 36, "T18:00:00Z,a,1"), 20), date(27)+",a,1")}, later, "[NaN NaN NaN 20] 2024-02-06"},
		"exported at noon": {"1d", "UTC", files{shop, daily(28, 29, "T12:00:00Z,a,1")}, later,
			"[3 3 3 3] 2024-01-29"},
		"still open": {"1d", "UTC", files{shop}, monday.Add((27*24 + 19) * time.Hour), "[3 3 3 3] 2024-01-28"},
		"closed":     {"1d", "UTC", files{shop}, monday.Add((27*24 + 22) * time.Hour), "[3 3 3 3] 2024-01-29"},
		"only dates, imported that day": {"1d", "UTC", files{daily(0, 9, ",a,1")}, monday.AddDate(0, 0, 8),
			"[1 1 1 1] 2024-01-09"},
		"a wrong year": {"1d", "UTC", files{shop, {"2042-01-01,a,1"}}, later, "[3 3 3 3] 2024-01-29"},
		"the shop's zone": {"1d", "Asia/Shanghai", files{{"2024-01-01T15:59:00Z,a,1",
			"2024-01-01T16:00:00Z,a,2"}}, later, "[NaN NaN 1 2] 2024-01-03"},
		"summer time": {"1d", "Europe/Berlin", files{daily(88, 91, "T22:30:00Z,a,1")}, later,
			"[1 1 0 1] 2024-04-02"},
		"partial weeks":  {"7d", "UTC", files{daily(3, 24, ",a,1")}, later, "[NaN NaN 7 7] 2024-01-22"},
		"closed Sundays": {"7d", "UTC", sixDayWeeks, later, "[6 6 6 6] 2024-01-29"},
		"weekly totals": {"7d", "UTC", files{{"2024-01-05,a,1", "2024-01-12,b,1", "2024-01-19,a,2"}}, later,
			"[NaN 1 0 2] 2024-01-26"},
		"months": {"30d", "UTC", files{daily(0, 100, ",a,1")}, later, "[NaN 31 29 31] 2024-04-01"},
		"hours":  {"6h", "UTC", files{shop}, later, "[0 1 0 2] 2024-01-29 00:00"},
	} {
		job := jobOf(t, c.step, c.step, c.zone)
		var files [][]schemas.Row
		for _, lines := range c.files {
			files = append(files, rowsOf(t, job, lines...))
		}
		table := Of(job, c.now, files...)
		var last []float64
		for step := table.End() - 4; step < table.End(); step++ {
			last = append(last, table.Total(table.series[0], step))
		}
		if got := fmt.Sprint(last, " ", table.Date(table.End())); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestQuietShopFollowsTheWholeFile(t *testing.T) {
	busy := func(from, to int) []string {
		return daily(from, to, "T09:10:00Z,b,1", "T18:10:30Z,b,2")
	}
	noon := daily(28, 29, "T12:00:00Z,b,1")
	kiosk := []string{date(0) + "T09:30:00Z,a,1", date(7) + "T09:30:00Z,a,1",
		date(14) + "T09:30:00Z,a,1", date(25) + "T10:00:00Z,a,5"}
	dated := []string{date(0) + ",a,1", date(25) + ",a,5"}
	type files = [][]string
	for name, c := range map[string]struct {
		step   string
		own    []string // in the first file
		others files
		now    time.Time
		want   string // the last four totals, and the next step
	}{
		"quiet days": {"1d", kiosk, files{busy(0, 28)}, later, "[0 5 0 0] 2024-01-29"},
		"exported at noon": {"1d", kiosk, files{append(busy(0, 28), noon...)}, later,
			"[0 5 0 0] 2024-01-29"},
		"one day, exported at noon": {"1d", kiosk, files{busy(0, 28), noon}, later,
			"[0 5 0 0] 2024-01-29"},
		"a file without the shop": {"1d", kiosk, files{busy(0, 28), busy(28, 29)}, later,
			"[5 0 0 0] 2024-01-30"},
		"a missing file": {"1d", kiosk, files{busy(0, 28), busy(29, 30)}, later,
			"[0 0 NaN 0] 2024-01-31"},
		"still open": {"1d", kiosk, files{busy(0, 28)}, monday.Add((27*24 + 19) * time.Hour),
			"[0 0 5 0] 2024-01-28"},
		"only dates, imported that day": {"1d", dated, files{daily(0, 28, ",b,1")},
			monday.AddDate(0, 0, 27), "[0 0 5 0] 2024-01-28"},
		"a partial week": {"7d", dated, files{daily(0, 38, ",b,1")}, later, "[0 0 5 0] 2024-02-05"},
		"weekly totals": {"7d", []string{"2024-01-05,a,1"},
			files{{"2024-01-05,b,1", "2024-01-12,b,1"}, {"2024-01-19,b,1"}}, later,
			"[NaN 1 0 0] 2024-01-26"},
		"hours": {"6h", kiosk, files{append(busy(0, 28), noon...)}, later,
			"[0 0 0 0] 2024-01-29 12:00"},
	} {
		job := jobOf(t, c.step, c.step, "UTC")
		own := rowsOf(t, job, c.own...)
		var spans []Span
		var others [][]schemas.Row
		for i, lines := range c.others {
			others = append(others, rowsOf(t, job, lines...))
			days := NewDays(job, c.now)
			for _, line := range others[i] {
				days.Add(line)
			}
			spans = append(spans, days.Spans()...)
		}
		table := OfShop(job, c.now, spans, own)
		var last []float64
		for step := table.End() - 4; step < table.End(); step++ {
			last = append(last, table.Total(table.series[0], step))
		}
		if got := fmt.Sprint(last, " ", table.Date(table.End())); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
		if other := OfShop(job, c.now, spans, others...); other.End() != table.End() {
			t.Errorf("%s: the other shop's forecast starts on %s", name, other.Date(other.End()))
		}
	}
}

func TestAClosureYieldsNoExamples(t *testing.T) {
	job := jobOf(t, "1d", "1d", "UTC")
	own := rowsOf(t, job, daily(0, 30, slices.Repeat([]string{",a,1"}, 10)...)...)
	// The shop's first day has no earlier sale, so 29 of its open days are examples.
	const want = 29
	for _, closed := range []int{1, 9, 15} {
		days := NewDays(job, later)
		for _, line := range rowsOf(t, job, daily(0, 30+closed, ",b,1")...) {
			days.Add(line)
		}
		table := OfShop(job, later, days.Spans(), own)
		got := len(NewRecipe(job).Examples(table))
		if got != want || table.Census().Totals != want ||
			table.Date(table.End()) != date(30+closed) {
			t.Errorf("closed for %d days: %d examples, want %d; %+v", closed, got, want,
				table.Census())
		}
	}
}

func TestSpansAreStoredAsArrays(t *testing.T) {
	const stored = "[[3,9],[20,22,1090,-1,720]]" // the first is that of an older release
	want := []Span{{First: 3, Last: 9}, {First: 20, Last: 22, Closings: []int{1090, noLine, 720}}}
	var got []Span
	if err := json.Unmarshal([]byte(stored), &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("read %v, %v", got, err)
	}
	if text, err := json.Marshal(want); err != nil || string(text) != stored {
		t.Errorf("wrote %s, %v", text, err)
	}
}

func TestZerosStartWithTheFirstSaleAndEndWhenAnItemDropsOut(t *testing.T) {
	job := jobOf(t, "1d", "1d", "UTC")
	table := Of(job, later, rowsOf(t, job, append(daily(0, 200, ",a,1"), date(50)+",b,1")...))
	r, days := NewRecipe(job), []string{}
	for _, row := range r.Examples(table) {
		if s, step := r.Locate(table, row); s.Names[0] == "b" && row[r.label] == 0 {
			days = append(days, table.Date(step))
		}
	}
	if !slices.Equal(days, daily(51, 142, "")) || len(table.Active(table.End()-1)) != 1 {
		t.Errorf("zeros on %v, and %d active series", days, len(table.Active(table.End()-1)))
	}
}

// An example must equal the request that a node would have answered one lead time earlier.
func TestExamplesReadOnlyThePast(t *testing.T) {
	job, rng := jobOf(t, "1d", "14d", "UTC"), rand.New(rand.NewPCG(1, 1))
	var lines []string
	for i := range 3 * 70 {
		lines = append(lines, fmt.Sprintf("%s,i%d,%d,%d", date(i/3), rng.IntN(5), 1+rng.IntN(9), i%2))
	}
	rows, r, leads := rowsOf(t, job, lines...), NewRecipe(job), map[int]bool{}
	all := Of(job, later, rows)
	for _, example := range r.Examples(all) {
		_, step := r.Locate(all, example)
		then := Of(job, later, rows[:3*(step-r.Lead(example)+1-all.first)])
		request := rowsOf(t, job, "")
		copy(request[0], example[:r.lead])
		r.Complete(then, request)
		got, want := fmt.Sprint(request[0], r.Naive(then, request[0])), fmt.Sprint(example, r.Naive(all, example))
		if got != want {
			t.Fatalf("served %s, but trained on %s", got, want)
		}
		leads[r.Lead(example)] = true
	}
	if len(leads) != 14 {
		t.Errorf("the examples have the leads %v, want 1 to 14", leads)
	}
}

func TestPreOrdersCoverNoDays(t *testing.T) {
	job, imported := jobOf(t, "1d", "1d", "UTC"), monday.AddDate(0, 0, 20).Unix()
	s := NewSurvey(job, job.History)
	for _, row := range rowsOf(t, job, append(daily(0, 20, ",a,1"), date(26)+",a,1")...) {
		s.Add("file", row, imported, imported)
	}
	if c := s.Coverage(later); c.Date(c.End()) != date(20) {
		t.Errorf("the forecast starts at %s, want %s", c.Date(c.End()), date(20))
	}
}

func TestClosedDays(t *testing.T) {
	job := jobOf(t, "1d", "7d", "UTC")
	var lines []string
	for day := range 99 { // open on the first four Sundays, and closed for twelve days near the end
		if (day%7 != 6 || day < 28) && (day < 85 || day > 96) {
			lines = append(lines, slices.Repeat(daily(day, day+1, ",a,1"), 12)...)
		}
	}
	r, days := NewRecipe(job), rowsOf(t, job, date(103)+",a", date(104)+",a")
	r.Complete(Of(job, later, rowsOf(t, job, lines...)), days)
	if saturday, sunday := days[0][r.lead+levelAt], days[1][r.lead+levelAt]; saturday < 11 || sunday != 0 {
		t.Errorf("forecast %v for Saturday and %v for Sunday, want 12 and 0", saturday, sunday)
	}
}

func TestPlans(t *testing.T) {
	job := jobOf(t, "1d", "3d", "UTC")
	table := Of(job, later, rowsOf(t, job, append(daily(0, 9, ",a,1,0.1"), date(5)+",b,1,0.2",
		date(9)+",a,1,0.9")...))
	r := NewRecipe(job)
	if got := r.Row(table, table.series[1], table.first+7)[r.plans[0]]; got != .2 {
		t.Errorf("the offer of a day without sales is %v, want the previous one", got)
	}
	g := r.NewGrid(table, 3)
	for _, row := range rowsOf(t, job, date(10)+",a,,0.5", date(10)+",,,0.3", date(11)+",,,0.4",
		date(11)+",unknown,,1") {
		if err := g.Plan(row); err != nil {
			t.Fatal(err)
		}
	}
	var got []float64
	for _, row := range append(g.Rows(table.series[0]), g.Rows(table.series[1])...) {
		got = append(got, row[r.plans[0]])
	}
	if !slices.Equal(got, []float64{.5, .4, .1, .3, .4, .2}) || len(g.Warnings()) != 2 {
		t.Errorf("planned %v, with the warnings %q", got, g.Warnings())
	}
	if g.Plan(rowsOf(t, job, date(10)+",a,,0.6")[0]) == nil {
		t.Error("two plans for one forecast were accepted")
	}
}

func TestShrinkKeepsTheNewestTotals(t *testing.T) {
	job := jobOf(t, "1d", "1d", "UTC")
	rows := rowsOf(t, job, daily(0, 700, ",a,4,0")...)
	b := NewBuilder(job, job.History, Of(job, later, rows).Coverage)
	for _, row := range rows {
		b.Add(row)
		b.Shrink(5000)
	}
	table, r, request := b.Table(), NewRecipe(job), rowsOf(t, job, date(700)+",a,,0")
	warnings := fmt.Sprint(r.Complete(table, request))
	if level := float32(request[0][r.lead+levelAt]); table.Bytes() > 5000 || level != 4 ||
		!strings.Contains(warnings, "do not fit") {
		t.Errorf("%d bytes, level %v, warnings %s", table.Bytes(), level, warnings)
	}
}

func TestRequestsBeyondTheModel(t *testing.T) {
	job := jobOf(t, "1d", "3d", "UTC")
	high := job.LabelColumn().Max
	full := fmt.Sprintf(",%v,0", high)
	table := Of(job, later, rowsOf(t, job, daily(0, 30, ",a,4,0", ",b"+full, ",c"+full, ",c"+full)...))
	r := NewRecipe(job)
	rows := rowsOf(t, job, date(40)+",a,,0", date(30)+",b,,0", date(30)+",c,,0")
	found := r.Complete(table, rows)
	if len(found.Refused) != 1 || !strings.Contains(found.Refused[2], "raise max") {
		t.Errorf("refused %v, want only the item that sells twice the max", found.Refused)
	}
	if level := float32(rows[0][r.lead+levelAt]); level != 4 || len(found.Warnings) != 1 ||
		!strings.Contains(found.Warnings[0], "extrapolated") {
		t.Errorf("beyond the horizon, the level is %v, with the warnings %q", level, found.Warnings)
	}
}

func TestCancelledLinesAreNoDemand(t *testing.T) {
	s := schemas.WithoutHistoryColumns(jobOf(t, "1d", "7d", ""))
	s.Columns = append(s.Columns, schemas.Column{Name: "void", Kind: schemas.Boolean, Cancelled: true})
	table := Of(s, later, rowsOf(t, s, daily(0, 3, ",a,2,0,no", ",a,30,0,yes", ",a,1", ",b,5,0,yes")...))
	active := table.Active(table.End() - 1)
	if len(active) != 1 || table.Total(active[0], table.End()-1) != 3 {
		t.Errorf("%d series; the shop's totals are %v, want 3 a day", len(active), table.shop)
	}
}
