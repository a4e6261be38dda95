package livemetrics

import (
	"testing"
	"time"

	"choir.example/internal/eval/livequality"
)

// The node imports weekly. Version 6 has scored the first eight imports.
func TestBasketScoresOfVersion6AreNoBaselineForADrop(t *testing.T) {
	today := dayOf(time.Now())
	for wantDrop, later := range map[bool][]float64{
		false: {.3, .3, .3},
		true:  {.3, .3, .3, .3, .3, .1, .1, .1},
	} {
		h := history{Metric: "hit_rate", Title: "hit rate", Baskets: true, Release: 1}
		scores := append([]float64{.5, .5, .5, .5, .5, .5, .5, .5}, later...)
		for i, score := range scores {
			p := Period{Day: today.AddDate(0, 0, 7*(i+1-len(scores))), Release: 1,
				Shared:  livequality.NewScore(h.Metric, score, 2000, 2000),
				Baskets: basketTotals{Count: 2000, AsServed: i >= 8}}
			h.restartPoints(p)
			h.open = &p
			h.addPoint()
		}
		w := &Monitor{Deps: Deps{Now: time.Now}}
		if drops := w.degradations(h, h.all()); (len(drops) > 0) != wantDrop {
			t.Errorf("%v: the drops are %+v", later, drops)
		}
		if len(h.Points) != len(later) || len(h.Periods) != len(scores) {
			t.Errorf("%v: %d points and %d periods", later, len(h.Points), len(h.Periods))
		}
	}
}
