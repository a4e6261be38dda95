package replay

import (
	"math"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestMeanRatioByHand(t *testing.T) {
	for _, c := range []struct {
		kind        schemas.Kind
		labels      []string
		predictions [2]float64
		want        float64 // 0 means that no ratio is reported
		warns       bool
	}{
		{schemas.Boolean, []string{"TRUE", "FALSE"}, [2]float64{.2, .05}, .25, true},
		{schemas.Boolean, []string{"FALSE", "FALSE"}, [2]float64{.2, .05}, 0, false},
		{schemas.Numeric, []string{"1", "9"}, [2]float64{4, 7}, 1.1, false},
	} {
		r := grade(t, c.kind, true, served{1, 0, c.labels[0], number(c.predictions[0])},
			served{1, 1, c.labels[1], number(c.predictions[1])})
		got, known := r.Served["mean_ratio"]
		if known != (c.want > 0) || math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%v: %v, want %v", c.labels, r.Served, c.want)
		}
		var page strings.Builder
		must(t, r.WriteHTML(&page))
		if strings.Contains(page.String(), "mean prediction is 0.250 times the mean label") != c.warns {
			t.Errorf("%v: want a warning %v in %s", c.labels, c.warns, &page)
		}
	}
}
