package internal_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/datatest"
	"choir.example/internal/data/schemas"
)

func TestSplit(t *testing.T) {
	s, rows, _, err := datatest.ShoppersCopy()
	if err != nil {
		t.Fatal(err)
	}
	before := slices.Clone(rows)
	p := datasets.Split(s, rows, 1)
	if !slices.EqualFunc(rows, before, func(a, b schemas.Row) bool { return &a[0] == &b[0] }) {
		t.Error("the caller's rows are in another order")
	}
	seen := map[*float64]bool{}
	for _, part := range []struct {
		name  string
		rows  []schemas.Row
		share float64
	}{{"train", p.Train, .7}, {"validation", p.Validation, .1}, {"held", p.Held, .2}} {
		positives := 0
		for _, r := range part.rows {
			if seen[&r[0]] {
				t.Fatalf("%s: a row is in two parts", part.name)
			}
			seen[&r[0]] = true
			positives += int(r.Label(s))
		}
		if got := float64(len(part.rows)) / 12_330; math.Abs(got-part.share) > .001 {
			t.Errorf("%s: share %v, want %v", part.name, got, part.share)
		}
		if got := float64(positives) / 1_908; math.Abs(got-part.share) > .001 {
			t.Errorf("%s: share of positives %v, want %v", part.name, got, part.share)
		}
	}
	if len(seen) != len(rows) {
		t.Errorf("%d of %d rows are in a part", len(seen), len(rows))
	}
	again, other := datasets.Split(s, rows, 1), datasets.Split(s, rows, 2)
	same := func(a, b schemas.Row) bool { return &a[0] == &b[0] }
	if !slices.EqualFunc(again.Train, p.Train, same) || slices.EqualFunc(other.Train, p.Train, same) {
		t.Error("the seed does not decide the split")
	}
}

func TestSplitSmall(t *testing.T) {
	s := datatest.Visits(t)
	for n := range 12 {
		rows := slices.Repeat([]schemas.Row{{0, 0, 0, 0, 0, 1}}, n)
		p := datasets.Split(s, rows, 1)
		if got := len(p.Train) + len(p.Validation) + len(p.Held); got != n {
			t.Errorf("%d of %d rows are in a part", got, n)
		}
	}
}

// If there are separate test rows, nine tenths of the other rows are for training and the rest for
// validation.
func TestSplitForOtherRows(t *testing.T) {
	s, rows, _, err := datatest.ShoppersCopy()
	if err != nil {
		t.Fatal(err)
	}
	test := rows[:50]
	p, err := datasets.SplitFor(s, rows[50:1050], test, 3)
	if err != nil {
		t.Fatal(err)
	}
	if len(p.Train) < 898 || len(p.Train) > 900 || len(p.Train)+len(p.Validation) != 1000 ||
		len(p.Held) != 50 || &p.Held[0] != &test[0] {
		t.Errorf("%d, %d and %d rows", len(p.Train), len(p.Validation), len(p.Held))
	}
	a, err := datasets.SplitFor(s, rows, nil, 3)
	if err != nil {
		t.Fatal(err)
	}
	if b := datasets.Split(s, rows, 3); len(a.Train) != len(b.Train) || len(a.Held) != len(b.Held) {
		t.Errorf("without rows to test with: %d and %d rows, want %d and %d", len(a.Train), len(a.Held),
			len(b.Train), len(b.Held))
	}
}

func TestHistoryIsTestedOnTheNewestRows(t *testing.T) {
	const start, day = 20_000 * 86400, 86400
	for name, c := range map[string]struct {
		delay, horizon  string
		days, lastKnown int
	}{
		"events":         {delay: "5d", days: 100, lastKnown: 75},
		"series":         {horizon: "7d", days: 100, lastKnown: 73},
		"a short period": {delay: "70d", days: 100},
		"one day":        {delay: "1h", days: 1},
	} {
		h := &schemas.History{By: []string{schemas.NodeEntity}, Horizon: c.horizon}
		if c.horizon != "" {
			h.Step = "1d"
		}
		s := &schemas.Schema{Label: "y", LabelDelay: c.delay, History: h, Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time}, {Name: "y", Kind: schemas.Numeric, Max: 9}}}
		rows := []schemas.Row{{math.NaN(), 1}}
		for i := range 3 * c.days {
			rows = append(rows, schemas.Row{float64(start + i%c.days*day), 1})
		}
		p, err := datasets.SplitFor(s, rows, nil, 1)
		if c.lastKnown == 0 {
			if err == nil || !strings.Contains(err.Error(), "too short a period") {
				t.Errorf("%s: got the error %v", name, err)
			}
			continue
		}
		earlier := slices.Concat(p.Train, p.Validation)
		if err != nil || len(p.Held) != 60 || len(earlier) != 1+3*(c.lastKnown+1) || p.Validation == nil {
			t.Errorf("%s: %d earlier and %d test rows, error %v", name, len(earlier), len(p.Held), err)
		}
		if slices.ContainsFunc(p.Held, func(r schemas.Row) bool { return r[0] < start+80*day }) ||
			slices.ContainsFunc(earlier,
				func(r schemas.Row) bool { return r[0] > float64(start+c.lastKnown*day) }) {
			t.Errorf("%s: the splits overlap in time", name)
		}
	}
}
