package validate

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestFewRowsInAnotherUnitAreWarnedOf(t *testing.T) {
	same := func(x float64) float64 { return x }
	cents := func(x float64) float64 { return math.Round(100 * x) }
	roundIfCostly := func(x float64) float64 { return max(math.Ceil(x)*float64(oneIf(x > 90)), x) }
	for name, c := range map[string]struct {
		form     func(float64) float64
		outliers []float64
		want     string
	}{
		"one in cents":      {same, []float64{5268}, "f:19: this number is about 100 times larger"},
		"two in cents":      {same, []float64{2268, 5190}, "f:19: 2 numbers, the first on"},
		"euros among cents": {cents, []float64{35.9}, "f:19: this number is about 100 times smaller"},
		"far beyond all":    {math.Ceil, []float64{9e5}, "f:19: this number is about"},
		"a large order":     {same, []float64{5268.35}, ""},
		"among whole ones":  {math.Ceil, []float64{5268}, ""},
		"round prices":      {roundIfCostly, []float64{5268}, ""},
		"a costly product":  {same, []float64{1999, 1999, 1999}, ""},
	} {
		for seed := range uint64(20) {
			r := rand.New(rand.NewPCG(seed, 9))
			typical := func(n int) []float64 {
				file := euros(r, n, .8)
				return draw(n, func(i int) float64 { return c.form(file[i]) })
			}
			var s series
			s.take(typical(1000), false)
			got := ""
			if w, _ := s.check(append(typical(17), c.outliers...), false); w != nil {
				w.Column = ""
				got = w.Text("f")
				if w.Level != Possible {
					t.Errorf("%s, seed %d: it is refused", name, seed)
				}
			}
			if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
				t.Errorf("%s, seed %d: %q, want %q", name, seed, got, c.want)
			}
		}
	}
}
