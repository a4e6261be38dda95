package replay

import (
	"math"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestMetricsByHand(t *testing.T) {
	one := func(x float64) prediction { return prediction{values: []float64{x}} }
	abc := prediction{[]float64{.5, .25, .25}, []string{"a", "b", "c"}, nil}
	for _, c := range []struct {
		kind        schemas.Kind
		labels      []string
		predictions []prediction
		want        Metrics
	}{
		// One pair is ranked correctly and one is tied.
		{schemas.Boolean, []string{"TRUE", "FALSE", "TRUE"},
			[]prediction{one(.8), one(.5), one(.5)},
			Metrics{"log_loss": -math.Log(.8*.5*.5) / 3, "auc": .75}},
		{schemas.Boolean, []string{"TRUE"}, []prediction{one(0)},
			Metrics{"log_loss": math.Log(1e6)}},
		{schemas.Category, []string{"a", "b", "new"}, []prediction{abc, abc, abc},
			Metrics{"log_loss": -math.Log(.5*.25*1e-6) / 3, "accuracy": 1. / 3}},
		{schemas.Numeric, []string{"1", "10"}, []prediction{one(2), one(3)},
			Metrics{"rmse": 5, "mae": 4}},
	} {
		s, scores := &scorer{kind: c.kind, positive: "TRUE", counts: map[string]float64{}}, Scores{}
		s.observe(c.labels)
		scores.add(s, make([]query, len(c.labels)), c.labels, c.predictions, c.predictions)
		scores.summarise(s)
		for key, want := range c.want {
			if math.Abs(scores.Served[key]-want) > 1e-9 || len(scores.Served) != len(c.want) {
				t.Errorf("%v: %v, want %v", c.labels, scores.Served, c.want)
			}
		}
		if c.kind == schemas.Numeric && scores.Baseline["rmse"] != 4.5 {
			t.Errorf("the mean of %v has %v", c.labels, scores.Baseline)
		}
	}
}
