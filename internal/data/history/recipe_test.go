package history

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"choir.example/internal/data/schemas"
)

const (
	events   = `"labelDelay": "3d", "history": {"by": ["who", "who+till", "node"], "number": "x"}`
	forecast = `"history": {"by": ["who"], "number": "x", "horizon": "2d", "step": "1d"}`
	monday   = 19723 * day // 1 January 2024

	timeAt, whoAt, xAt, yAt, tillAt = 0, 1, 2, 3, 4
)

var nan = math.NaN()

func jobSchema(t testing.TB, settings string) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{}
	err := json.Unmarshal([]byte(`{"name": "t", "unit": "row", "label": "y", "columns": [
		{"name": "at", "kind": "time"}, {"name": "who", "owner": true},
		{"name": "x", "kind": "numeric", "max": 100}, {"name": "y", "kind": "numeric", "max": 1000},
		{"name": "till", "entity": true}], `+settings+`}`), s)
	if err != nil {
		t.Fatal(err)
	}
	s.Complete()
	if s, err = schemas.ParseSchema(s.WithoutKeys().Encode()); err != nil {
		t.Fatal(err)
	}
	return s
}

func newRow(s *schemas.Schema, values ...float64) schemas.Row {
	row := slices.Repeat(schemas.Row{nan}, s.Values())
	copy(row, values)
	return row
}

// randomRows returns 60 days of rows whose times are multiples of `unit`. Any value may be missing.
func randomRows(s *schemas.Schema, rng *rand.Rand, unit int) (rows []schemas.Row) {
	for range 500 {
		row := newRow(s, float64(monday+unit*rng.IntN(60*day/unit)), float64(1+rng.IntN(1+rng.IntN(9))),
			100*rng.Float64(), 100*rng.Float64(), float64(rng.IntN(3)))
		if k := rng.IntN(40); k <= tillAt {
			row[k] = nan
		}
		rows = append(rows, row)
	}
	return rows
}

func indexOf(s *schemas.Schema, rows []schemas.Row) *Index {
	x := NewIndex(s)
	for _, row := range rows {
		x.Add(s, row, true)
	}
	return x
}

func features(x *Index, row schemas.Row) []float64 {
	r, filled := NewRecipe(x.job), slices.Clone(row)
	r.Fill(x, filled)
	return r.Features(filled)
}

func near(a, b []float64) bool {
	return slices.EqualFunc(a, b, func(a, b float64) bool { return a != a && b != b || math.Abs(a-b) < 1e-4 })
}

// ofSeries returns the features of a positive series with the given means.
func ofSeries(last, seven, longer, all, season, level float64) []float64 {
	if level != level {
		level = longer
	}
	if level != level {
		level = all
	}
	ratio := func(mean float64) float64 { return min(mean/(level+all/10), 10) }
	return []float64{seven, ratio(last), ratio(longer), ratio(all), ratio(season), level, level}
}

// naive computes one entity's features from their definitions. Ages are in days.
func naive(rows []schemas.Row, row schemas.Row, series bool, entity ...int) []float64 {
	mean := func(column int, in func(age float64) bool) (mean, n float64) {
		for _, o := range rows {
			differs := slices.ContainsFunc(entity, func(k int) bool { return o[k] != row[k] })
			if !differs && o[column] == o[column] && in((row[timeAt]-o[timeAt])/day) {
				mean, n = mean+o[column], n+1
			}
		}
		return mean / n, n
	}
	between := func(from, days float64) func(float64) bool {
		return func(age float64) bool { return age >= from && age < from+days }
	}
	seen, known := 1e-9, 3.0
	if series {
		seen, known = 2, 2
	}
	var f, counts []float64
	for _, days := range []float64{1, 7, 28, 999} {
		m, _ := mean(yAt, between(known, days))
		_, n := mean(timeAt, between(seen, days))
		f, counts = append(f, m), append(counts, n)
	}
	if series {
		m, _ := mean(yAt, func(age float64) bool { return slices.Contains([]float64{7, 14, 21, 28}, age) })
		f = ofSeries(f[0], f[1], f[2], f[3], m, f[1])
	} else {
		since := 999.0
		mean(timeAt, func(age float64) bool {
			if age > 0 {
				since = min(since, age)
			}
			return false
		})
		f = append(append(f, counts...), since)
	}
	usual, _ := mean(xAt, between(seen, 28))
	f = append(f, row[xAt]-usual)
	if counts[3] == 0 {
		return slices.Repeat([]float64{nan}, len(f))
	}
	return f
}

func TestFeaturesMatchTheirDefinitions(t *testing.T) {
	for settings, unit := range map[string]int{events: day / 4, forecast: day} {
		s := jobSchema(t, settings)
		rows := randomRows(s, rand.New(rand.NewPCG(1, 1)), unit)
		x := indexOf(s, rows)
		for _, row := range rows {
			want := naive(rows, row, settings == forecast, whoAt)
			if settings == events {
				want = slices.Concat(want, naive(rows, row, false, whoAt, tillAt), naive(rows, row, false))
			}
			if got := features(x, row); !near(got, want) {
				t.Fatalf("%s: row %v has features\n%v, want\n%v", settings, row[:5], got, want)
			}
		}
	}
}

// The inputs are identical if every label that was not known yet changes, and if the rows that did
// not exist yet are removed. They differ if the known labels change.
func TestFeaturesArePointInTimeCorrect(t *testing.T) {
	for _, c := range []struct {
		settings         string
		unit             int
		rowAge, labelAge float64
	}{
		{events, 1, 1, 3 * day}, {events, day, 1, 3 * day}, {forecast, day, 2 * day, 2 * day},
		{`"labelDelay": "6d", ` + forecast, day, 2 * day, 8 * day},
	} {
		s, rng, sensitive := jobSchema(t, c.settings), rand.New(rand.NewPCG(2, uint64(c.unit))), 0
		rows := randomRows(s, rng, c.unit)
		all := indexOf(s, rows)
		for _, row := range rows[:100] {
			unknownChanged, knownChanged, atThatTime := NewIndex(s), NewIndex(s), NewIndex(s)
			for _, o := range rows {
				age, a, b := row[timeAt]-o[timeAt], slices.Clone(o), o
				a[yAt] = 1000 * rng.Float64()
				if age >= c.labelAge {
					a, b = b, a
				}
				unknownChanged.Add(s, a, true)
				knownChanged.Add(s, b, true)
				if age >= c.rowAge {
					atThatTime.Add(s, o, age >= c.labelAge)
				}
			}
			want := features(all, row)
			for _, x := range []*Index{unknownChanged, atThatTime} {
				if got := features(x, row); slices.Compare(got, want) != 0 {
					t.Fatalf("%+v: the future changed the features from\n%v to\n%v", c, want, got)
				}
			}
			if !near(features(knownChanged, row), want) {
				sensitive++
			}
		}
		if sensitive < 60 {
			t.Errorf("%+v: known labels affect only %d of 100 rows", c, sensitive)
		}
	}
}

func TestEditsEqualARebuild(t *testing.T) {
	s, rng := jobSchema(t, events), rand.New(rand.NewPCG(3, 3))
	source, x := randomRows(s, rng, day), NewIndex(s)
	var rows []schemas.Row
	for step := range 2000 {
		if len(rows) > 0 && rng.IntN(3) == 0 {
			i := rng.IntN(len(rows))
			x.Remove(s, rows[i], true)
			rows = slices.Delete(rows, i, i+1)
		} else {
			rows = append(rows, source[rng.IntN(len(source))]) // may be a duplicate
			x.Add(s, rows[len(rows)-1], true)
		}
		if rng.IntN(8) == 0 {
			row := source[step%len(source)]
			if got, want := features(x, row), features(indexOf(s, rows), row); slices.Compare(got, want) != 0 {
				t.Fatalf("step %d: got\n%v, want\n%v", step, got, want)
			}
		}
	}
}

// Each label is the number of its step, so a mean shows which steps it has read.
func TestCalendarSteps(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	start := time.Date(2020, 1, 1, 0, 0, 0, 0, berlin)
	for step, c := range map[string]struct {
		at     func(int) time.Time
		season float64
	}{
		"1h":  {func(i int) time.Time { return start.Add(time.Duration(i) * time.Hour) }, 168},
		"1d":  {func(i int) time.Time { return start.AddDate(0, 0, i) }, 7},
		"7d":  {func(i int) time.Time { return start.AddDate(0, 0, 7*i) }, 52},
		"30d": {func(i int) time.Time { return start.AddDate(0, i, 0) }, 12},
	} {
		s := jobSchema(t, `"history": {"by": ["node"], "horizon": "`+step+`", "step": "`+step+`"}`)
		var rows []schemas.Row
		for i := range 800 {
			rows = append(rows, newRow(s, float64(c.at(i).Unix()), 1, 0, float64(i)))
		}
		NewRecipe(s).FillAll(rows)
		for _, row := range rows[4*int(c.season):] {
			i := row[yAt]
			level := i - 4
			if step == "1h" {
				level = i - 84.5
			}
			want := ofSeries(i-1, i-4, i-14.5, (i-1)/2, i-2.5*c.season, level)
			if got := NewRecipe(s).Features(row); !near(got, want) {
				t.Fatalf("step %s, row %v: got %v, want %v", step, i, got, want)
			}
		}
	}
}

func TestWarningsOfARequest(t *testing.T) {
	for _, c := range []struct {
		name, settings string
		days, labelled int // the shop has rows up to this day, except on Sundays
		day, who       float64
		want           string
	}{
		{"at the horizon", forecast, 16, 16, 18, 1, ""},
		{"beyond it", forecast, 16, 16, 19, 1, "2d ahead and needs y up to 2024-01-18"},
		{"months later", forecast, 16, 16, 99, 1, "stale history"},
		{"after a Sunday", forecast, 19, 19, 22, 1, ""},
		{"Saturday is missing too", forecast, 18, 18, 22, 1, "stale history"},
		{"unknown entity", forecast, 16, 16, 18, 2, "no earlier rows are known for this who"},
		{"no time", forecast, 16, 16, nan, 1, "no time"},
		{"after a nightly export", events, 17, 14, 18.5, 1, ""},
		{"no exports", events, 15, 15, 18.5, 1, "no rows for 2024-01-18"},
		{"no outcomes", events, 17, 9, 18.5, 1, "no final label"},
	} {
		s := jobSchema(t, c.settings)
		x := NewIndex(s)
		for d := range c.days + 1 {
			if d%7 != 6 {
				x.Add(s, newRow(s, float64(monday+d*day), 1, 1, 1, 1), d <= c.labelled)
			}
		}
		request := []schemas.Row{newRow(s, monday+c.day*day, c.who, 1, nan, 1)}
		found := NewRecipe(s).Complete(x, request, time.Unix(monday+18*day, 0))
		if refused := len(found.Refused) > 0; refused != (c.who == 2) {
			t.Errorf("%s: refused %v", c.name, found.Refused)
		}
		found.AcceptUnknown()
		got := found.Warnings
		if (got == nil) != (c.want == "") || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		if known := slices.ContainsFunc(NewRecipe(s).Features(request[0]), isGiven); known != (c.who == 1) {
			t.Errorf("%s: features are %v", c.name, request[0])
		}
	}
}

func TestShrinkKeepsTheNewestRows(t *testing.T) {
	s := jobSchema(t, events)
	rows := randomRows(s, rand.New(rand.NewPCG(4, 4)), 1)
	x := indexOf(s, rows)
	limit := x.Bytes() / 2
	x.Shrink(limit)
	if x.Bytes() > limit || x.Bytes() < limit*3/4 {
		t.Errorf("%d bytes, want just under %d", x.Bytes(), limit)
	}
	newest := slices.DeleteFunc(rows, func(r schemas.Row) bool { return r[timeAt] < float64(x.from) })
	row := newRow(s, monday+60*day, 1, 1, nan, 1)
	warnings := NewRecipe(s).Complete(x, []schemas.Row{row}, time.Time{}).Warnings
	if got, want := NewRecipe(s).Features(row), features(indexOf(s, newest), row); !near(got, want) ||
		len(warnings) != 1 || !strings.Contains(warnings[0], "memory") {
		t.Errorf("got %v with warnings %q, want %v", got, warnings, want)
	}
}

func TestUnusualLevels(t *testing.T) {
	s := jobSchema(t, forecast)
	r, x := NewRecipe(s), NewIndex(s)
	for d := range 20 {
		at := float64(monday + d*day)
		x.Add(s, newRow(s, at, 1, 0, float64(100-100*(d/10))), true) // out of stock for ten days
		x.Add(s, newRow(s, at, 2, 0, 2000), true)
		x.Add(s, newRow(s, at-10*day, 3, 0, 5), true)
		x.Add(s, newRow(s, at, 5, 0, s.LabelColumn().Max), true)
	}
	for who, want := range map[float64]string{1: "", 2: "raise max", 3: "used older rows", 4: "or none",
		5: ""} {
		row := newRow(s, monday+21*day, who)
		f := r.Features(row)
		if who == 4 {
			f[0] = 7
		}
		err := r.CheckGiven([]schemas.Row{row})
		found := r.Complete(x, []schemas.Row{row}, time.Time{})
		got := strings.Join(found.Warnings, "") + found.Refused[0]
		if (found.Refused != nil) != (who == 2) {
			t.Errorf("entity %v: refused %v", who, found.Refused)
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || who == 1 && (got != "" || f[5] != 0 || f[6] != 50) {
			t.Errorf("entity %v has features %v and warnings %q, want %q", who, f, got, want)
		}
	}
}

func TestStaleNeedsRequestsOrRegularRows(t *testing.T) {
	for _, settings := range []string{events, forecast} {
		s := jobSchema(t, settings)
		x, r, now := NewIndex(s), NewRecipe(s), time.Unix(monday+30*day, 0)
		addUntil := func(end int) {
			for d := range end {
				x.Add(s, newRow(s, float64(monday+d*day+day/2), 1, 1, 1, 1), true)
			}
		}
		check := func(when string, at time.Time, regular, want bool) {
			if text, _ := r.Stale(x, at, map[bool]time.Duration{true: 24 * time.Hour}[regular]); (text != "") != want {
				t.Errorf("%s, %s: %q", settings, when, text)
			}
		}
		addUntil(20)
		check("regular rows have stopped", now, true, true)
		for range 50 {
			check("few requests", now, false, false)
			r.Complete(x, []schemas.Row{newRow(s, nan, 1, 1, nan, 1)}, now)
		}
		check("50 requests", now, false, true)
		check("idle again", now.Add(25*time.Hour), false, false)
		addUntil(30)
		check("after an import", now, true, false)
		check("before the next nightly import", now.Add(30*time.Hour), true, false)
	}
}
