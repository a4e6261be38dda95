package leakage

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// orders returns a file with the orders from `first` to `end`. An order is the same in any file.
func orders(t *testing.T, first, end int, cells func(order) (y bool, x any)) []File {
	text := []byte("at,y,kg,x\n")
	for i := first; i < end; i++ {
		o := order{Rand: rand.New(rand.NewPCG(uint64(i), 1)), i: i}
		y, x := cells(o)
		text = fmt.Appendf(text, "%s,%v,%d,%v\n", o.at().Format(time.DateTime), y, o.IntN(50), x)
	}
	return []File{write(t, string(text))}
}

func TestAnExportThatIncludesItsOpenOrders(t *testing.T) {
	for name, c := range map[string]struct {
		returns   float64
		firstOpen int // the labelled rows end at 2000
	}{
		"the same orders":         {.2, 1700},
		"the same, a rare return": {.005, 1700},
		"later orders":            {.2, 2000},
		"later, few returns":      {.03, 2000},
	} {
		status := func(o order) (bool, any) {
			if o.i >= 1700 {
				return false, o.oneOf("Pending", "Packed")
			}
			returned := o.chance(c.returns)
			return returned, when(returned, "a", "b")
		}
		r := review(t, draft(t, category), Config{Files: orders(t, 0, 2000, status),
			Open: orders(t, c.firstOpen, c.firstOpen+300, status)})
		copies := 2000 - c.firstOpen
		if verdictOf(r) != "excluded" || r.Unfinished != copies ||
			strings.Contains(fmt.Sprint(r.Questions()), "d, which covers them") != (copies > 0) {
			t.Errorf("%s: %+v", name, r)
		}
		r.config.DelayChosen = true
		if r.Questions() != nil {
			t.Errorf("%s, with a delay: %+v", name, r.Questions())
		}
	}
}

func TestLabelledRowsAreNoOpenRows(t *testing.T) {
	closed := func(o order) (bool, any) { return o.chance(.3), o.IntN(9) }
	for first, want := range map[int]bool{0: true, 400: true, 500: false} {
		r := review(t, draft(t, number),
			Config{Files: orders(t, 0, 500, closed), Open: orders(t, first, max(500, first+100), closed)})
		if r.Closed != want || r.Checked == want || r.Unfinished > 0 ||
			strings.HasPrefix(r.Summary(), "not checked") != want {
			t.Errorf("from %d: %+v", first, r)
		}
	}
}

func TestAColumnThatTheOutcomeErases(t *testing.T) {
	for name, c := range map[string]struct {
		isBlank func(o order, cancelled bool) bool
		suspect bool
	}{
		"cancelled":          {func(o order, y bool) bool { return y && o.i < 800 && o.chance(.5) }, true},
		"in open rows too":   {func(o order, y bool) bool { return y && o.chance(.5) }, false},
		"whatever the label": {func(o order, _ bool) bool { return o.i < 800 && o.chance(.07) }, false},
		"only early":         {func(o order, y bool) bool { return y && o.i < 400 }, true},
	} {
		for _, blank := range []string{"", "0.00"} {
			amount := func(o order) (bool, any) {
				cancelled := o.chance(.15)
				return cancelled, when[any](c.isBlank(o, cancelled), blank, 1+o.IntN(999))
			}
			r := review(t, draft(t, number),
				Config{Files: orders(t, 0, 800, amount), Open: orders(t, 800, 1000, amount)})
			if verdictOf(r) != when(c.suspect, "suspect", "") ||
				c.suspect && !strings.Contains(r.Suspects[0].Reason, "in 0 of 200 open rows, but in ") {
				t.Errorf("%s, %q: %+v", name, blank, r)
			}
		}
	}
}

func TestChangesUnderTheSameKey(t *testing.T) {
	// The open file lists each order's two lines in reverse. x is a promotion.
	file := func(open bool, seed uint64, removed func(o order, y bool) bool) []File {
		text := "id,at,y,kg,x\n"
		for i := range when(open, 200, 600) {
			o := order{Rand: rand.New(rand.NewPCG(uint64(i), seed)), i: i}
			y, weight, x := o.chance(.15), o.IntN(40), o.oneOf("", "a", "b")
			for line := range 2 {
				text += fmt.Sprintf("%d,%s,%v,%d,%s\n", i, o.at().Format(time.DateTime),
					when[any](open, "", y), weight+when(open, 1-line, line), when(removed(o, y), "", x))
			}
		}
		return []File{write(t, text)}
	}
	never := func(order, bool) bool { return false }
	for name, c := range map[string]struct {
		seed    uint64
		removed func(order, bool) bool
		want    string
	}{
		"removed by a cancellation":   {1, func(_ order, y bool) bool { return y }, "excluded"},
		"corrected":                   {1, func(o order, _ bool) bool { return o.chance(.03) }, ""},
		"other orders with these ids": {2, never, ""},
	} {
		r := review(t, draft(t, `{name: id, group: true}, `+category),
			Config{Files: file(false, c.seed, c.removed), Open: file(true, 1, never)})
		if verdictOf(r) != c.want || !r.Checked || r.Unfinished > 0 {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestACommonValueThatTheOutcomeAlsoWrites(t *testing.T) {
	promotion := func(o order) (bool, any) {
		cancelled := o.i < 2000 && o.chance(.15)
		return cancelled, when(cancelled, "", o.oneOf("", "a", "b"))
	}
	r := review(t, draft(t, category),
		Config{Files: orders(t, 0, 2000, promotion), Open: orders(t, 2000, 3000, promotion)})
	if verdictOf(r) != "suspect" {
		t.Errorf("%+v", r)
	}
}

func TestARarelyFilledColumnIsReportedInRows(t *testing.T) {
	note := func(o order) (bool, any) { return o.chance(.5), when(o.i < 900 && o.i%20 == 0, "7", "") }
	r := review(t, draft(t, number),
		Config{Files: orders(t, 0, 900, note), Open: orders(t, 900, 1200, note)})
	const want = "it is empty in 300 of 300 open rows, but in 855 of 900 labelled rows"
	if len(r.Excluded) != 1 || r.Excluded[0].Reason != want {
		t.Errorf("%+v", r)
	}
}
