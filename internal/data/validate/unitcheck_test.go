package validate

import (
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/reasons"
)

func TestUnitCheck(t *testing.T) {
	usual, cents := prices(200, 1), prices(60, 100)
	var none reasons.Code
	for name, c := range map[string]struct {
		imports [][]float64
		want    reasons.Code
	}{
		"like the others":    {[][]float64{usual, prices(60, 3)}, none},
		"a few large orders": {[][]float64{usual, cents[:5]}, none},
		"all larger":         {[][]float64{cents}, reasons.NumbersLarger},
		"all smaller":        {[][]float64{prices(60, .001)}, reasons.NumbersSmaller},
		"the newest":         {[][]float64{slices.Concat(usual, cents)}, reasons.NumbersLarger},
		"one import":         {[][]float64{usual, cents, usual}, reasons.NumbersLarger},
	} {
		u := UnitCheck{Typical: TypicalRange{Min: 20, Max: 30}}
		for _, numbers := range c.imports {
			for _, x := range numbers {
				u.Number(x)
			}
			u.EndImport()
		}
		got := none
		if w := u.Check("other nodes"); w != nil {
			got = w.ID().Code
		}
		if got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestRateIncreased(t *testing.T) {
	for counts, want := range map[[4]int64]bool{
		{50, 100, 10, 1000}:    true,
		{2, 100, 10, 1000}:     false, // twice the rate, but not significant
		{15e4, 1e6, 10e4, 1e6}: false, // significant, but not twice the rate
		{101, 100, 10, 1000}:   false,
	} {
		if got := RateIncreased(counts[0], counts[1], counts[2], counts[3]); got != want {
			t.Errorf("%v: got %v", counts, got)
		}
	}
}

func TestDateSwap(t *testing.T) {
	for _, c := range []struct {
		dates []string
		want  int
	}{
		{[]string{"05/03/2026", "06/03/2026"}, 0},
		{[]string{"03/05/2026", "03/06/2026"}, 1},
		{[]string{"03/05/2026", "06/03/2026"}, 0},
	} {
		s := DateSwap{Newest: time.Date(2026, time.March, 4, 0, 0, 0, 0, time.UTC)}
		for _, date := range c.dates {
			s.Add(date, schemas.DatesDayFirst)
		}
		if got := s.Check(schemas.DatesDayFirst); len(got) != c.want {
			t.Errorf("%v: %+v", c.dates, got)
		}
	}
}
