package replay

import (
	"fmt"

	"choir.example/internal/basket"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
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

// compareBaskets is Player.scoreRows for a basket recommender. The gain is that on the first slice.
func (r *Result) compareBaskets(all []scorecard.Slice) {
	for _, p := range r.Periods {
		p.summariseBaskets()
		r.servedBaskets = append(r.servedBaskets, p.servedBaskets...)
		r.firstBaskets = append(r.firstBaskets, p.firstBaskets...)
	}
	r.summariseBaskets()
	served, strongest := r.servedBaskets, all[0].Strongest(r.servedBaskets)
	r.metrics, r.BaselineName = scorecard.BasketFigures(), strongest.Name
	r.GainOverBaseline = all[0].Compare(served, strongest.Of(served), scorecard.JointConfidence(all))
	r.compared, r.AgainstBaseline = r.metrics[0], scorecard.BasketVerdict(served)
}

func (s *Scores) summariseBaskets() {
	s.Served, s.First = meansOf(s.servedBaskets), meansOf(s.firstBaskets)
	s.Baseline = meansOf(scorecard.Popularity.Of(s.servedBaskets))
	s.BuyAgain, s.Baskets = meansOf(scorecard.BuyAgain.Of(s.servedBaskets)), &BasketCounts{}
	if e := basket.Sum(s.servedBaskets); e.Examples > 0 {
		*s.Baskets = BasketCounts{e.Examples, e.Sums[basket.SumNew] / basket.SumUnit,
			e.Sums[basket.SumShort] / basket.SumUnit}
	}
}

func meansOf(outcomes []basket.Outcome) Metrics {
	return selectMetrics(scorecard.CombineBaskets(outcomes), scorecard.BasketFigures())
}
