package leakage

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

func write(t *testing.T, text string) File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "rows")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return File{Path: path}
}

// draft returns a draft with the time column "at", the label y, and the given other columns.
func draft(t *testing.T, columns string) *infer.Draft {
	t.Helper()
	s := &schemas.Schema{}
	err := yamlfile.Decode("schema", []byte(`{name: s, unit: row, label: y, grow: true, columns: [
		{name: at, kind: time}, {name: y, kind: boolean}, `+columns+`]}`), s)
	s.Complete()
	if err := errors.Join(err, s.Validate()); err != nil {
		t.Fatal(err)
	}
	return &infer.Draft{Schema: s, Notes: map[string]string{}}
}

func review(t *testing.T, d *infer.Draft, c Config) *Report {
	t.Helper()
	r, err := Review(d, c)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// order is a generated row. There are ten per day, from three shops.
type order struct {
	*rand.Rand
	i    int
	open bool
}

func (o order) at() time.Time {
	return time.Date(2025, 6, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(o.i) * 144 * time.Minute)
}
func (o order) chance(p float64) bool        { return o.Float64() < p }
func (o order) oneOf(words ...string) string { return words[o.IntN(len(words))] }

// after returns a time that follows the order's by a normally distributed number of days.
func (o order) after(days int, deviation float64) string {
	offset := max(0, float64(days)+deviation*o.NormFloat64()) * float64(24*time.Hour)
	return o.at().Add(time.Duration(offset)).Format(time.DateTime)
}

func when[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}

// export returns n rows with the columns at, y, kg and x. Open rows have no label.
func export(seed uint64, n int, isOpen func(i int) bool, x func(order) any) string {
	rng, text := rand.New(rand.NewPCG(seed, 1)), []byte("at,y,kg,x\n")
	for i := range n {
		o := order{rng, i, isOpen(i)}
		text = fmt.Appendf(text, "%s,%s,%d,%v\n", o.at().Format(time.DateTime),
			when(o.open, "", o.oneOf("yes", "no")), rng.IntN(50), x(o))
	}
	return string(text)
}

const (
	kg       = `{name: kg, kind: numeric, max: 50}`
	number   = kg + `, {name: x, kind: numeric, max: 9999}`
	category = kg + `, {name: x, kind: category, categories: [a, b]}`
)

// verdictOf names the list of a report that holds x and nothing else, or is empty if all lists are.
func verdictOf(r *Report) (text string) {
	for name, list := range map[string][]Finding{"excluded": r.Excluded, "kept": r.Kept,
		"suspect": r.Suspects, "explained": r.Explained} {
		if list != nil {
			text += name + strings.TrimPrefix(columnsOf(list), "x")
		}
	}
	return text
}

func from(first int) func(int) bool { return func(i int) bool { return i >= first } }
func scattered(i int) bool          { return i%10 == 3 }

func TestLateColumnsAreExcludedAndOthersStay(t *testing.T) {
	tier.Long.Require(t)
	for name, c := range map[string]struct {
		columns string
		rows    int            // default: 2000
		isOpen  func(int) bool // default: the newest fifth
		x       func(order) any
		want    string
	}{
		"empty": {want: "excluded", columns: category,
			x: func(o order) any { return when(o.open, "", o.oneOf("a", "b")) }},
		"a missing word": {want: "excluded", columns: number,
			x: func(o order) any { return when[any](o.open, o.oneOf("NULL", ""), o.IntN(9)) }},
		"a rare refund": {want: "excluded", columns: number, x: func(o order) any {
			return when[any](o.open, o.oneOf("0.00", "0"), when(o.chance(.05), 1+o.IntN(99), 0))
		}},
		"a value that some labelled rows have": {want: "excluded", columns: category,
			x: func(o order) any { return when(o.open, "a", o.oneOf("a", "b")) }},
		"several statuses": {want: "suspect", columns: category, isOpen: scattered, x: func(o order) any {
			return when(o.open || o.chance(.003), o.oneOf("sent", "lost", "billed", "new"), "a")
		}},
		"filled in a third of the open rows": {want: "excluded", columns: number, isOpen: scattered,
			x: func(o order) any { return when[any](o.open && o.chance(.67), "", o.IntN(9)) }},
		"the month of delivery": {want: "excluded", columns: number,
			x: func(o order) any { return when[any](o.open, "", int(o.at().Month())) }},
		"also empty in the newest labelled rows": {want: "excluded", columns: number,
			x: func(o order) any { return when[any](o.i >= 1540, "", o.IntN(9)) }},
		"late and introduced": {want: "excluded", columns: number, isOpen: scattered,
			x: func(o order) any { return when[any](o.open || o.i < 600, "", o.IntN(9)) }},
		"discontinued": {want: "excluded", columns: number,
			x: func(o order) any { return when[any](o.i >= 1400, "", o.IntN(9)) }},
		"pending in the newest labelled rows": {want: "suspect", columns: category,
			x: func(o order) any { return when(o.i >= 1400, "pending", o.oneOf("a", "b")) }},
		"twelve open rows": {want: "excluded", columns: number, isOpen: from(1988),
			x: func(o order) any { return when[any](o.open, "", o.IntN(9)) }},

		"a new month": {want: "explained", columns: category, isOpen: from(1830),
			x: func(o order) any { return o.at().Month() }},
		"a new month, if months vary within a day": {want: "excluded", columns: category,
			x: func(o order) any {
				return when(o.open, "dec", when(o.i < 400, "may", o.oneOf("sep", "oct", "nov")))
			}},
		"a year that has just begun": {want: "explained", columns: number, rows: 2500, isOpen: from(2170),
			x: func(o order) any { return o.at().Year() }},
		"one weekday": {want: "explained", columns: category, isOpen: from(1990),
			x: func(o order) any { return o.at().Weekday() }},
		"no promotion": {want: "excluded", columns: category,
			x: func(o order) any { return when(o.i/200%4 == 3 && !o.open && o.chance(.4), "a", "") }},
		"a promotion": {want: "explained", columns: number,
			x: func(o order) any { return when(o.open || o.i/150 == 4, 1, 0) }},
		"a default that has become common": {want: "suspect", columns: number,
			x: func(o order) any { return when(o.i >= 1400 && o.chance(.66), 0, 1+o.IntN(99)) }},
		"new carriers": {columns: category, x: func(o order) any {
			return when(o.i < 1400, o.oneOf("a", "b"), o.oneOf("c", "d", "e"))
		}},
		"a year that began in the labelled rows": {want: "explained", columns: number, rows: 3000,
			isOpen: from(2500),
			x:      func(o order) any { return o.at().Year() }},
		"a vendor whose orders are often stuck": {want: "suspect", columns: category, isOpen: scattered,
			x: func(o order) any { return when(o.chance(when(o.open, .64, .05)), "a", o.oneOf("b", "c")) }},
		"introduced": {columns: number,
			x: func(o order) any { return when[any](o.i < 1400, "", o.IntN(9)) }},
		"a rare flag in few rows": {columns: number, isOpen: from(1960),
			x: func(o order) any { return when(!o.open && o.chance(.05), 1, 0) }},
		"drift": {columns: category,
			x: func(o order) any { return when(o.chance(when(o.open, .8, .5)), "a", "b") }},
		"a holiday's name": {want: "explained", columns: category, isOpen: from(1950),
			x: func(o order) any { return when(!o.open && o.i/10%4 == 0, "a", "") }},
		"one day without a sale": {want: "suspect", columns: number, isOpen: from(1990),
			x: func(o order) any { return when(o.i/10%4 == 3, 0, o.IntN(99)) }},
		"a method that has taken over": {want: "suspect", columns: category,
			x: func(o order) any { return when(o.chance(float64(o.i)/1500), "a", "b") }},
		"new ids": {columns: category, isOpen: from(1990), x: func(o order) any { return o.i }},
		"mostly empty anyway": {columns: number,
			x: func(o order) any { return when[any](o.chance(.97), "", o.IntN(9)) }},
	} {
		if c.isOpen == nil {
			c.isOpen = from(1600)
		}
		for seed := range uint64(5) {
			d, file := draft(t, c.columns), write(t, export(seed, cmp.Or(c.rows, 2000), c.isOpen, c.x))
			r := review(t, d, Config{Files: []File{file}})
			want := when(c.want == "excluded", []string{"x"}, nil)
			if !r.Checked || !slices.Equal(d.Schema.Ignore, want) || verdictOf(r) != c.want {
				t.Errorf("%s, seed %d: %q, want %q", name, seed, verdictOf(r), c.want)
			}
		}
	}
}

func lateX(o order) any { return when[any](o.open, "", o.IntN(9)) }

func TestKeepAndAFixedSchemaExcludeNothing(t *testing.T) {
	files := []File{write(t, export(1, 500, from(400), lateX))}
	for _, c := range []Config{{Files: files, Keep: []string{"X"}}, {Files: files, Fixed: true}} {
		d := draft(t, number)
		r := review(t, d, c)
		if len(d.Schema.Ignore) > 0 || r.Excluded != nil || len(r.Warnings()) != 1 ||
			(r.Questions() != nil) != c.Fixed || !strings.Contains(r.Summary(), "but kept") {
			t.Errorf("%+v", r)
		}
	}
}

func TestTooFewOpenRowsAreNotChecked(t *testing.T) {
	for first, want := range map[int]string{500: "no open rows to check", 497: "too few open rows"} {
		files := []File{write(t, export(1, 500, from(first), lateX))}
		r := review(t, draft(t, number), Config{Files: files})
		if r.Checked || r.Excluded != nil || !strings.HasPrefix(r.Summary(), want) {
			t.Errorf("%+v: %s", r, r.Summary())
		}
	}
}

func TestOpenFiles(t *testing.T) {
	files := []File{write(t, export(1, 500, from(500), lateX))}
	lines := func(header, pattern string) []File {
		for i := range 40 {
			header += fmt.Sprintf(pattern+"\n", i)
		}
		return []File{write(t, header)}
	}
	for name, open := range map[string][]File{
		"no label and no x": lines("At;KG\n", "2026-01-01;%d"),
		"a label":           lines("y,x,kg,at,more\n", "yes,pending,%d,2026-01-01,1"),
		"JSON":              lines("", `{"kg": %d, "x": null, "at": "2026-01-01"}`),
	} {
		r := review(t, draft(t, number), Config{Files: files, Open: open})
		if columnsOf(r.Excluded) != "x" || r.Rows != 40 || r.LacksTime != "" {
			t.Errorf("%s: %+v", name, r)
		}
	}
	r := review(t, draft(t, number), Config{Files: files, Open: lines("kg\n", "%d")})
	if q := r.Questions(); r.LacksTime != "at" || len(q) != 1 || q[0].Flag != "time" {
		t.Errorf("no time: %+v", r)
	}
	r.config.TimeChosen = true
	if r.Questions() != nil {
		t.Errorf("a chosen time: %+v", r.Questions())
	}
	for want, open := range map[error][]File{ErrOtherFile: lines("a,b\n", "1,%d"),
		ErrNoInputs: lines("at,b\n", "2026-01-01,%d")} {
		if _, err := Review(draft(t, number), Config{Files: files, Open: open}); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

// One of three shops never fills x.
func TestAColumnThatFollowsTheShop(t *testing.T) {
	never := func(order) any { return "" }
	shops := func(open ...int) Config {
		return Config{Files: []File{write(t, export(1, 500, from(500-open[0]), never)),
			write(t, export(2, 500, from(500-open[1]), lateX)),
			write(t, export(3, 500, from(500-open[2]), lateX))}}
	}
	unknown := shops(0, 0, 0)
	unknown.Open = []File{write(t, export(4, 100, from(0), never))}
	for want, c := range map[string]Config{"": shops(100, 0, 0), "suspect": unknown} {
		if r := review(t, draft(t, number), c); verdictOf(r) != want {
			t.Errorf("open rows of that shop: %+v", r)
		}
	}
	if r := review(t, draft(t, number), shops(100, 100, 100)); columnsOf(r.Excluded) != "x" {
		t.Errorf("open rows of all shops: %+v", r)
	}
}

func TestSuggestedDates(t *testing.T) {
	due := func(o order) string { return o.at().AddDate(0, 0, 3).Format(time.DateOnly) }
	for name, c := range map[string]struct {
		x     func(order) any
		input bool
	}{
		"promised": {func(o order) any { return due(o) }, true},
		"shipped":  {func(o order) any { return when(o.open && o.chance(.6), "", due(o)) }, false},
		"approved": {func(o order) any { return when(o.open && o.chance(.08), "", due(o)) }, false},
		"epoch":    {func(o order) any { return when(o.open, "1970-01-01", due(o)) }, false},

		"a longer promise":  {func(o order) any { return o.after(when(o.open, 28, 23), 9) }, false},
		"a shorter promise": {func(o order) any { return o.after(when(o.open, 14, 23), 8) }, false},
		"few express orders are open": {func(o order) any {
			return o.after(when(o.chance(when(o.open, .05, .3)), 2, 6), 0)
		}, false},
		"the last event":         {func(o order) any { return o.after(when(o.open, 0, 7), .5) }, false},
		"a later event":          {func(o order) any { return o.after(when(o.open, 3, 10), 3) }, false},
		"an overwritten promise": {func(o order) any { return o.after(when(o.open, 23, 10), 5) }, false},
		"moved by a rare outcome": {func(o order) any {
			return o.after(when(!o.open && o.chance(.2), 5, 0), .01)
		}, false},
	} {
		d := draft(t, kg)
		d.Schema.Ignore = []string{"x"}
		d.Ignored = []infer.Ignored{{Name: "x", As: &schemas.Column{Name: "x", Since: "at", Max: 9}}}
		r := review(t, d, Config{Files: []File{write(t, export(1, 2000, scattered, c.x))}})
		isInput := schemas.ColumnIndex(d.Schema, "x") >= 0
		excluded := name == "shipped" // the others stay suggested
		if isInput != c.input || isInput != (r.Added != nil) ||
			verdictOf(r) != when(excluded, "excluded", "") || isInput != (len(d.Ignored) == 0) ||
			!isInput && excluded != (d.Ignored[0].As == nil) {
			t.Errorf("%s: %+v, %+v", name, r, d.Ignored)
		}
	}
}

// The open rows were made from closed ones, so the date may be a promise or the last update.
func TestADateThatMayRecordAnEventStaysSuggested(t *testing.T) {
	text := export(1, 500, from(400), func(o order) any { return o.after(5, 1) })
	d := draft(t, kg)
	d.Schema.Ignore = []string{"x"}
	d.Ignored = []infer.Ignored{{Name: "x", As: &schemas.Column{Name: "x", Since: "at", Max: 9}}}
	r := review(t, d, Config{Files: []File{write(t, text)}})
	if r.Added != nil || verdictOf(r) != "" || d.Ignored[0].As == nil {
		t.Errorf("%+v", r)
	}
}

func TestKeepConfirmsASuspect(t *testing.T) {
	x := func(o order) any { return when(o.chance(when(o.open, .9, .2)), "a", "b") }
	c := Config{Files: []File{write(t, export(1, 500, from(400), x))}}
	warnings := fmt.Sprint(review(t, draft(t, category), c).Warnings())
	if !strings.Contains(warnings, `--ignore "x", and otherwise --keep "x"`) {
		t.Error(warnings)
	}
	c.Keep = []string{"X"}
	if r := review(t, draft(t, category), c); r.Warnings() != nil || verdictOf(r) != "suspect" {
		t.Errorf("%+v", r)
	}
}

func TestPendingRowsAreOpenAndTheSchemaQuotesNoCell(t *testing.T) {
	x := func(o order) any { return when(o.open, "secret", o.oneOf("a", "b")) }
	text := strings.ReplaceAll(export(1, 500, from(400), x), ",,", ",waiting,")
	d := draft(t, category)
	d.Schema.LabelColumn().Pending = []string{"waiting"}
	review(t, d, Config{Files: []File{write(t, text)}})
	const want = "known only afterwards: constant in all 100 open rows"
	if len(d.Ignored) != 1 || d.Ignored[0].Why != want {
		t.Errorf("%+v", d.Ignored)
	}
}

func TestOneRowPerDayOrNoTime(t *testing.T) {
	for name, c := range map[string]struct {
		x    func(i int, open bool) any
		want string
	}{
		"empty":     {func(i int, open bool) any { return when[any](open, "", i%9) }, "excluded"},
		"visitors":  {func(i int, open bool) any { return when(open, 0, 200+i%9) }, "excluded"},
		"promotion": {func(i int, open bool) any { return when(open, 0, i%3) }, "suspect"},
		"month":     {func(i int, _ bool) any { return i / 30 }, "explained"},
	} {
		text := "at,y,kg,x\n"
		for i := range 320 {
			text += fmt.Sprintf("%s,%v,%d,%v\n", order{i: 10 * i}.at().Format(time.DateOnly),
				when[any](i >= 300, "", i%2), i%7, c.x(i, i >= 300))
		}
		for dropped := range 2 {
			d := draft(t, number)
			d.Schema.Columns = d.Schema.Columns[dropped:]
			if r := review(t, d, Config{Files: []File{write(t, text)}}); verdictOf(r) != c.want {
				t.Errorf("%s, %d: %+v", name, dropped, r)
			}
		}
	}
}

func TestOpenRowsGetTheDateOrderOfLabelledRows(t *testing.T) {
	labelled := write(t, "at,y,kg\n"+strings.Repeat("20-08-17,yes,1\n", 20))
	labelled.How.Dates = schemas.DatesDayFirst
	for _, date := range []string{"13-09-17", "03-09-17", "09/13/2017"} {
		d := draft(t, kg)
		open := write(t, "at,kg\n"+date+",1\n")
		rows, err := readTable(d.Schema, nil, Config{Files: []File{labelled}, Open: []File{open}})
		if err != nil {
			t.Fatal(err)
		}
		if at := schemas.StoredTime(rows.open[0].time); at.Format("2006-01") != "2017-09" {
			t.Errorf("%s: %v", date, at)
		}
	}
}

func TestADateThatLabelledRowsLackStaysIgnored(t *testing.T) {
	cancelled := func(o order) any { return when(o.open && o.chance(.3), o.after(2, 1), "") }
	d := draft(t, kg)
	d.Schema.Ignore = []string{"x"}
	d.Ignored = []infer.Ignored{{Name: "x", As: &schemas.Column{Name: "x", Since: "at", Max: 9}}}
	r := review(t, d, Config{Files: []File{write(t, export(1, 2000, scattered, cancelled))}})
	if r.Added != nil {
		t.Errorf("%+v", r)
	}
}

func TestADateThatIsAnInputAlready(t *testing.T) {
	check := func(x func(order) any) *Report {
		return review(t, draft(t, kg+`, {name: x, since: at, min: -999, max: 99}`),
			Config{Files: []File{write(t, export(1, 500, from(400), x))}, Fixed: true})
	}
	r := check(func(o order) any { return o.after(when(o.open, 0, 7), .5) })
	if verdictOf(r) != "suspect" {
		t.Errorf("the last event: %+v", r)
	}
	if r := check(func(order) any { return "2025-05-01" }); verdictOf(r) != "" {
		t.Errorf("a launch date: %+v", r)
	}
}

func TestAnOrdersLaterLinesAreNotOpenRows(t *testing.T) {
	text := "order,at,y,kg\n"
	for i := range 100 {
		text += fmt.Sprintf("%d,2026-01-01,yes,%d\n%[1]d,,,\n", i, i%50)
	}
	d := draft(t, `{name: order, group: true}, `+kg)
	if r := review(t, d, Config{Files: []File{write(t, text)}}); r.Rows != 0 {
		t.Errorf("%+v", r)
	}
}

func TestALateKeyColumnStaysInTheKey(t *testing.T) {
	d := draft(t, kg+`, {name: x, kind: category, categories: [a], key: true}`)
	review(t, d, Config{Files: []File{write(t, export(1, 500, from(400), lateX))}})
	if x := d.Schema.Columns[3]; x.Feature() || !x.Key {
		t.Errorf("%+v", x)
	}
}

func TestAnAbsentColumnIsLateHoweverRarelyItIsFilled(t *testing.T) {
	rare := func(o order) any { return when(o.chance(.02), "1", "") }
	open := strings.Replace(export(2, 20, from(0), rare), ",x", ",other", 1)
	r := review(t, draft(t, number), Config{Files: []File{write(t, export(1, 900, from(900), rare))},
		Open: []File{write(t, open)}})
	if columnsOf(r.Excluded) != "x" {
		t.Errorf("%+v", r)
	}
}

// The refund is still empty in the newest 40 days, which does not mean that it was discontinued.
func TestRowsWithinTheLabelDelayExplainNothing(t *testing.T) {
	refund := func(o order) any { return when(!o.open && o.i < 1600 && o.chance(.3), "9", "") }
	d := draft(t, number)
	d.Schema.LabelDelay = "40d"
	const mistyped = "2205-01-01 00:00:00,no,1,\n"
	r := review(t, d, Config{Files: []File{write(t, export(1, 2000, from(2000), refund)+mistyped)},
		Open: []File{write(t, strings.ReplaceAll(export(2, 200, from(0), refund), "2025", "2027"))}})
	if columnsOf(r.Excluded) != "x" {
		t.Errorf("%+v", r)
	}
}

func TestAFileThatIsSortedByItsLabelHasNoCalendar(t *testing.T) {
	text := "y,kg,x\n"
	for i := range 600 {
		text += fmt.Sprintf("%s,%d,%d\n", [...]string{"yes", "no", ""}[i/200], i%50, when(i < 200, 9, 0))
	}
	d := draft(t, number)
	d.Schema.Columns = d.Schema.Columns[1:]
	if r := review(t, d, Config{Files: []File{write(t, text)}}); columnsOf(r.Excluded) != "x" {
		t.Errorf("%+v", r)
	}
}

// A remark such as "billed elsewhere" may stand in a closed row.
func TestRemarksInTheLabelAreNotOpenRows(t *testing.T) {
	d := draft(t, "{name: kg, kind: numeric, max: 99}, {name: x, kind: numeric, max: 99}")
	*d.Schema.LabelColumn() = schemas.Column{Name: "y", Kind: schemas.Numeric, Max: 99, Remarks: true}
	text := "at,y,kg,x\n"
	for i := range 300 {
		text += fmt.Sprintf("2025-06-%02d,%s,%d\n", 1+i/10,
			when(i%5 == 0, "billed elsewhere,", fmt.Sprint(i%7, ",", i%9)), i%11)
	}
	if r := review(t, d, Config{Files: []File{write(t, text)}}); r.Rows != 0 || r.Excluded != nil {
		t.Errorf("%+v", r)
	}
}
