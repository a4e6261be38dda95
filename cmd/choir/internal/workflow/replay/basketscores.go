package replay

import (
	"fmt"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/model/task"
)

// BasketCounts holds the numbers of baskets that a basket recommender's metrics are means over.
type BasketCounts struct {
	All   int64 `json:"all"`
	New   int64 `json:"new"`   // baskets with an item that is new to the customer
	Short int64 `json:"short"` // baskets of customers with a short history
}

// String explains the metrics in one line.
func (c *BasketCounts) String() string {
	return fmt.Sprintf("NDCG@10 covers %s: %d with items new to the customer, and %d after a short "+
		"history (at most %d baskets)", format.Count(c.All, "basket"), c.New, c.Short, basket.ShortHistory)
}

// EventCounts holds the numbers of predictions that the metrics of an event log are means over.
type EventCounts struct {
	All       int64 `json:"all"`
	New       int64 `json:"new"`      // next items that the session did not have yet
	Repeated  int64 `json:"repeated"` // the other next items
	Purchases int64 `json:"purchases"`
}

// String explains the metrics in one line.
func (c *EventCounts) String() string {
	return fmt.Sprintf("NDCG@10 covers %s predicted in real time: %d with an item new to the "+
		"session, %d with a repeated item, and %s", format.Count(c.All, "event"), c.New, c.Repeated,
		format.Count(c.Purchases, "purchase"))
}

// Coverage says which baskets or events were scored. It returns "" if rows were scored.
func (s *Scores) Coverage() string {
	switch {
	case s.Events != nil:
		return s.Events.String()
	case s.Baskets != nil:
		return s.Baskets.String()
	}
	return ""
}

// compareBaskets is Player.scoreRows for a basket recommender. The gain is that on the first slice.
func (r *Result) compareBaskets(schema *schemas.Schema) {
	log := scorecard.LogOf(schema)
	for _, p := range r.Periods {
		p.summariseBaskets(log)
		r.servedBaskets = append(r.servedBaskets, p.servedBaskets...)
		r.firstBaskets = append(r.firstBaskets, p.firstBaskets...)
	}
	r.metrics = r.summariseBaskets(log)
	served, all := r.servedBaskets, scorecard.ShownSlices(schema, r.servedBaskets)
	strongest := all[0].Strongest(served)
	r.BaselineName = strongest.Name
	r.GainOverBaseline = all[0].Compare(served, strongest.Of(served), scorecard.JointConfidence(all))
	r.compared = r.metrics[0]
	r.setDecision(scorecard.LeadsOf(served).Decide())
}

// summariseBaskets computes the metrics and returns their list. For an event log, it omits the
// slices that have no events.
func (s *Scores) summariseBaskets(log *scorecard.Log) []task.Figure {
	e, figures := basket.Sum(s.servedBaskets), slices.Clone(log.Figures)
	count := func(sum int) int64 {
		if sum >= len(e.Sums) {
			return 0
		}
		return e.Sums[sum] / basket.SumUnit
	}
	means := func(outcomes []basket.Outcome) Metrics {
		return selectMetrics(scorecard.CombineBaskets(outcomes), figures)
	}
	own := log.Own.Of(s.servedBaskets)
	if log == scorecard.EventLog {
		c := &EventCounts{All: e.Examples, New: count(basket.SumNew),
			Purchases: count(basket.SumPurchase)}
		for _, o := range s.servedBaskets {
			if o.Repeat {
				c.Repeated++
			}
		}
		empty := map[string]bool{"new_ndcg@10": c.New == 0, "purchase_ndcg@10": c.Purchases == 0}
		figures = slices.DeleteFunc(figures, func(f task.Figure) bool { return empty[f.Key] })
		s.RecentlyViewed, s.Events = means(own), c
	} else {
		s.BuyAgain = means(own)
		s.Baskets = &BasketCounts{e.Examples, count(basket.SumNew), count(basket.SumShort)}
	}
	s.Served, s.First = means(s.servedBaskets), means(s.firstBaskets)
	s.Baseline = means(scorecard.Popularity.Of(s.servedBaskets))
	return figures
}
