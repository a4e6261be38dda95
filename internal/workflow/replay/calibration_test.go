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
		s, r := &scorer{kind: c.kind, positive: "TRUE", calibration: true}, Result{Periods: []*Period{{}}}
		predictions := []prediction{{values: c.predictions[:1]}, {values: c.predictions[1:]}}
		s.observe(c.labels)
		r.add(s, make([]query, 2), c.labels, predictions, predictions)
		r.summarise(s)
		r.metrics = s.reported()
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
