package validate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// series is one numeric column of a table into which files are imported.
type series struct {
	files [][]float64
	notes []Note
}

func (s *series) check(file []float64, asIs bool) (*Warning, Note) {
	past := &History{}
	for i := len(s.files) - 1; i >= max(0, len(s.files)-8); i-- {
		past.StartImport(s.notes[i])
		for _, x := range s.files[i] {
			past.Number(x, 0)
		}
	}
	var c Column
	for i, x := range file {
		c.Number(i+2, x)
	}
	r := Review{Past: map[string]*History{"x": past}}
	if all := r.CheckColumn("x", &c, asIs); len(all) > 0 {
		return &all[0], r.Notes["x"]
	}
	return nil, r.Notes["x"]
}

// take stores a file even if it causes a validation warning, and returns the warning.
func (s *series) take(file []float64, asIs bool) *Warning {
	w, note := s.check(file, asIs)
	s.files, s.notes = append(s.files, file), append(s.notes, note)
	return w
}

func draw(n int, one func(i int) float64) (file []float64) {
	for i := range n {
		file = append(file, one(i))
	}
	return file
}

func euros(r *rand.Rand, n int, spread float64) []float64 {
	return draw(n,
		func(int) float64 { return math.Round(4000*math.Exp(spread*r.NormFloat64())) / 100 })
}

// times multiplies the numbers at some indexes.
func times(file []float64, factor float64, at func(i int) bool) []float64 {
	return draw(len(file), func(i int) float64 {
		if at(i) {
			return file[i] * factor
		}
		return file[i]
	})
}

func everywhere(int) bool { return true }

func TestOrdinaryYearsGetNoWarning(t *testing.T) {
	tier.Long.Require(t)
	r := rand.New(rand.NewPCG(1, 2))
	sometimes := func(share, x float64) float64 { return x * float64(oneIf(r.Float64() < share)) }
	normal := func(spread float64) float64 { return math.Exp(spread * r.NormFloat64()) }
	running, rain := 0.0, 0.0
	warnings := 0
	for name, value := range map[string]func(day, i int) float64{
		"prices with seasons and sales": func(day, _ int) float64 {
			return 30 * normal(.9) * (1 + float64(day)/365) * (1.5 + math.Sin(float64(day)/58)) /
				float64(1+2*oneIf(day%30 == 0))
		},
		"a long tail": func(int, int) float64 { return math.Floor(1 / math.Pow(r.Float64(), 1.2)) },
		"a wide one":  func(int, int) float64 { return normal(2.5) },
		"refunds":     func(int, int) float64 { return -sometimes(.01, 40*normal(1.3)) },
		"1 for none, later 0": func(day, _ int) float64 {
			return max(float64(oneIf(day < 99)), sometimes(.05, float64(r.IntN(90000))))
		},
		"the customer of each line": func(_, i int) float64 {
			if i%20 == 0 {
				rain = math.Ceil(3000 * math.Pow(r.Float64(), 2))
			}
			return rain
		},
		"row numbers": func(_, i int) float64 { return float64(i + 1) },
		"a counter":   func(int, int) float64 { running += 9.5 * normal(1); return running },
		"the day":     func(day, _ int) float64 { return float64(day%31 + 1) },
		"a costly product": func(day, _ int) float64 {
			return max(9*normal(.5), sometimes(.1*float64(oneIf(day > 99)), 1999))
		},
		"the day's rain": func(_, i int) float64 {
			if i == 0 {
				rain = sometimes(.5, math.Ceil(-50*math.Log(r.Float64()))/10)
			}
			return rain
		},
	} {
		r = rand.New(rand.NewPCG(1, uint64(len(name))))
		for _, limit := range []float64{3, 100, 500} {
			var s series
			for day := range 200 {
				n := int(math.Pow(limit, .3+.7*r.Float64()))
				w := s.take(draw(n, func(i int) float64 { return value(day, i) }), false)
				if w != nil && w.Level > Possible {
					t.Errorf("%s, day %d of %d rows: %s", name, day, n, w.Message)
				} else if w != nil {
					t.Logf("%s, day %d of %d rows: %s", name, day, n, w.Message)
					warnings++
				}
			}
		}
	}
	if warnings > 3 {
		t.Errorf("%d warnings in all", warnings)
	}
}

func TestFirstFilesGetNoWarning(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for i := range 3000 {
		file := euros(r, 10+r.IntN(1+i%300), .3+float64(i%7)/3)
		if i%5 == 0 {
			slices.Sort(file)
		}
		if w, _ := new(series).check(file, false); w != nil && w.Level > Possible {
			t.Errorf("file %d of %d rows: %s", i, len(file), w.Message)
		}
	}
}

func TestValuesNearZeroAreNoOtherUnit(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	third := func(i int) bool { return i%3 == 0 }
	for range 20 {
		chances := draw(2000, func(int) float64 { return 1 / (1 + math.Exp(4*r.NormFloat64())) })
		for _, file := range [][]float64{chances, times(euros(r, 500, .8), 1e-16, third)} {
			if w, _ := new(series).check(file, false); w != nil {
				t.Errorf("%d values: %s", len(file), w.Message)
			}
		}
		if w, _ := new(series).check(times(euros(r, 100, .8), .001, third), false); w == nil {
			t.Error("no warning about a third of the values in thousands")
		}
	}
}

func TestJumpsAreNamed(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	late := func(i int) bool { return i >= 150 }
	third := func(i int) bool { return i%3 == 2 }
	for _, c := range []struct {
		past, rows     int
		spread, factor float64
		at             func(int) bool
		want           string
	}{
		{500, 200, .8, 100, everywhere, "f:2: the numbers are about 100 times larger than in earlier"},
		{500, 2000, 1.5, 100, everywhere, "f:2: the numbers are about 100 times larger"},
		{20, 20, .8, 1000, everywhere, "f:2: the numbers are about 1000 times larger"},
		{500, 4, .8, .01, everywhere, "f:2: the numbers are about 100 times smaller"},
		{500, 200, .8, 100, late, "f:152: from this line on, the numbers are about 100 times larger"},
		{500, 1000, .8, .01, late, "f:152: from this line on, the numbers are about 100 times smaller"},
		{500, 60, .5, 100, third, "f:4: 20 numbers, the first on this line, are about 100"},
		{0, 200, 1, 100, late, "f:152: from this line on, the numbers are about 100 times larger"},
		{0, 90, .5, 100, third, "f:4: 30 numbers, the first on this line, are about 100"},
	} {
		var s series
		s.take(euros(r, c.past, c.spread), false)
		w, _ := s.check(times(euros(r, c.rows, c.spread), c.factor, c.at), false)
		if w == nil {
			t.Errorf("no doubt, want %q", c.want)
			continue
		}
		w.Column = ""
		if w.Level != Likely || !strings.HasPrefix(w.Text("f"), c.want) {
			t.Errorf("level %d, %q; want %q", w.Level, w.Text("f"), c.want)
		}
	}
}

func TestFewValuesJumpByTheirDigits(t *testing.T) {
	var s series
	s.take(draw(50, func(i int) float64 { return []float64{19, 7}[i%2] }), false)
	for file, want := range map[[3]float64]string{
		{.19, .07, .19}: "1", {.25, .25, .1}: "0", {19, 21, 7}: "none",
	} {
		got := "none"
		if w, _ := s.check(file[:], false); w != nil {
			got = fmt.Sprint(w.Level)
		}
		if got != want {
			t.Errorf("%v: level %s, want %s", file, got, want)
		}
	}
}

func TestOnlyConfirmedJumpsBecomeUsual(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	var s series
	for i, day := range []struct {
		factor       float64
		asIs, warned bool
	}{
		{1, false, false}, {1, false, false},
		{100, false, true}, {100, false, true}, // stored with a warning
		{100, true, true}, {100, false, false},
		{1, false, false}, // the confirmed file may have been an exception
	} {
		file := times(euros(r, 100, .7), day.factor, everywhere)
		if w, _ := s.check(file, false); (w != nil) != day.warned {
			t.Errorf("day %d: %v", i, w)
		}
		if day.factor > 1 || i < 2 {
			s.take(file, day.asIs)
		}
	}
	// An export that includes rows from before the change.
	both := times(euros(r, 200, .7), 100, func(i int) bool { return i > 99 })
	if w, _ := s.check(both, false); w != nil {
		t.Error(w.Message)
	}
	for range importsToSettle {
		s.take(times(euros(r, 100, .7), 100, everywhere), false)
	}
	if w, _ := s.check(euros(r, 100, .7), false); w == nil {
		t.Error("the old scale still passes")
	}
}
