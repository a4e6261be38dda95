package totals

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"gonum.org/v1/gonum/stat/distuv"
)

// A file has one total a day, so only the totals can show which zeros are closures.
func TestClosedDaysOfADailyFile(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	poisson := func(mean float64) float64 { return distuv.Poisson{Lambda: mean, Src: rng}.Rand() }
	bakery := func(day int) float64 {
		week := [7]float64{0, 100, 100, 120, 160, 330, 300}
		if day >= 60 && day < 80 { // a holiday
			return 0
		}
		return week[day%7] * (.8 + .4*rng.Float64())
	}
	for name, c := range map[string]struct {
		sales  func(day int) float64
		closed bool
	}{
		"a bakery":          {bakery, true},
		"open at weekends":  {func(day int) float64 { return float64(day%7/5) * poisson(40) }, true},
		"a slow item":       {func(int) float64 { return poisson(1.5) }, false},
		"packs of 100 g":    {func(int) float64 { return 100 * poisson(2) }, false},
		"one on most days":  {func(int) float64 { return min(poisson(2), 1) }, false},
		"a wheel of cheese": {func(int) float64 { return poisson(.5) * (2 + rng.Float64()/5) }, false},
	} {
		job := jobOf(t, "1d", "7d", "UTC")
		var lines []string
		for day := range 140 {
			lines = append(lines, fmt.Sprintf("%s,a,%.2f", date(day), c.sales(day)))
		}
		table := Of(job, later, rowsOf(t, job, lines...))
		recipe, zeros, closed := NewRecipe(job), 0, 0
		for step := table.First(); step < table.End(); step++ {
			switch total := table.Total(table.series[0], step); {
			case math.IsNaN(total):
				closed++
			case total == 0:
				zeros++
			}
		}
		if c.closed && (zeros > 0 || closed == 0) || !c.closed && (closed > 0 || zeros == 0) {
			t.Errorf("%s: %d days without sales are closed, and %d are open", name, closed, zeros)
		}
		monday := rowsOf(t, job, date(140)+",a")
		recipe.Complete(table, monday)
		if level, _ := recipe.Level(monday[0]); c.closed != (level == 0) {
			t.Errorf("%s: the forecast for Monday is %v", name, level)
		}
		for _, row := range recipe.Examples(table) {
			if total, _ := recipe.Outcome(table, row); c.closed && !(total > 0) {
				t.Fatalf("%s: a closed day is an example", name)
			}
		}
	}
}
