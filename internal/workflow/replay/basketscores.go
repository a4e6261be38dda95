package replay

import (
	"fmt"
	"slices"

	"choir.example/internal/basket"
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

// basketMetrics lists the metrics to report. Package task has their formulas.
var basketMetrics = []metric{{key: "ndcg@10", title: "NDCG@10"},
	{key: "new_ndcg@10", title: "new items"}, {key: "short_ndcg@10", title: "short history"},
	{key: "hr@10", title: "HR@10"}}

func (s *Scores) summariseBaskets() {
	popular, buyAgain := basket.Baselines(s.servedBaskets)
	s.Served, s.First = meansOf(s.servedBaskets), meansOf(s.firstBaskets)
	s.Baseline, s.BuyAgain, s.Baskets = meansOf(popular), meansOf(buyAgain), &BasketCounts{}
	if e := basket.Sum(s.servedBaskets); e.Examples > 0 {
		*s.Baskets = BasketCounts{e.Examples, e.Sums[basket.SumNew] / basket.SumUnit,
			e.Sums[basket.SumShort] / basket.SumUnit}
	}
}

func meansOf(outcomes []basket.Outcome) Metrics {
	means, baskets := Metrics{}, task.ByKind(basket.Kind)
	for i, millionths := range task.Values(baskets, new(basket.Sum(outcomes))) {
		key := baskets.Figures()[i].Key
		reported := slices.ContainsFunc(basketMetrics, func(m metric) bool { return m.key == key })
		if reported && millionths != task.Unknown {
			means[key] = float64(millionths) / 1e6
		}
	}
	return means
}
