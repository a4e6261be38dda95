package task

import (
	"math"
	"testing"

	"choir.example/model"
)

// Each case adds one node to another with 5 correct of 10 examples and a loss of 2.
func TestReportedMetricsAreTrueOrUnknown(t *testing.T) {
	const limit = 1 << 20
	labelTask := ForClasses(2)
	for name, c := range map[string]struct {
		node           model.Evaluation
		accuracy, loss int64
	}{
		"ordinary":          {Reported(10, 0, 0), 250_000, 1e6},
		"no examples":       {Reported(0, -1, math.NaN()), 500_000, 2e6},
		"a loss above 64":   {Reported(10, 5, 998), 500_000, 500e6},
		"uncounted":         {Reported(10, -1, 2), Unknown, 2e6},
		"no loss":           {Reported(10, 5, math.NaN()), 500_000, Unknown},
		"a negative loss":   {Reported(10, 5, -1), 500_000, Unknown},
		"too large a loss":  {Reported(10, 5, 2e6), 500_000, Unknown},
		"too large its sum": {Reported(limit, -1, 65), Unknown, Unknown},
	} {
		sum := Reported(10, 5, 2)
		sum.Add(c.node)
		if err := labelTask.Check(&c.node, limit); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := labelTask.Check(&sum, 2*limit); err != nil {
			t.Errorf("%s: the sum: %v", name, err)
		}
		if got := Values(labelTask, &sum); got[0] != c.accuracy || got[len(got)-1] != c.loss {
			t.Errorf("%s: %v; want accuracy %d and loss %d", name, got, c.accuracy, c.loss)
		}
		// Protocol 6 gets nothing that it would reject, and no false loss.
		old := WithoutMarks(c.node)
		if old.Sums != nil || labelTask.Check(&old, limit) != nil || c.loss == Unknown && old.Examples > 0 {
			t.Errorf("%s: protocol 6 gets %+v", name, old)
		}
	}
}

func TestALargeLossIsBounded(t *testing.T) {
	for name, change := range map[string]func(*model.Evaluation){
		"unmarked": func(e *model.Evaluation) { e.Sums = nil },
		"mean":     func(e *model.Evaluation) { e.Examples, e.Loss = 1, 1<<45 },
		"sum":      func(e *model.Evaluation) { e.Loss = 1<<46 + 1 },
	} {
		e := Reported(1000, 0, 100)
		change(&e)
		if ForClasses(2).Check(&e, 1<<20) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
