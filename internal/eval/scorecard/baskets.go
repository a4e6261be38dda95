package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval"
	"choir.example/model/task"
)

// A basket recommender predicts from a node's log instead of a row, so it is scored on the outcomes
// of baskets. To add a baseline or a slice, extend BasketBaselines or BasketSlices.

// LocalRecommender returns the recommender that a node can train without a federation.
func LocalRecommender(l *basket.Log, repeats bool) *basket.Recommender {
	return basket.NewRecommender(basket.Fit(l), l, basket.Options{Local: true, Repeats: repeats})
}

// ScoreBaskets tunes the recommenders of one log as a node does, and returns the outcomes of each
// on the test baskets. addTests adds those to the log. It runs after the tuning, because they would
// age the earlier purchases, and their returns would cancel some.
func ScoreBaskets(addTests func(), all ...*basket.Recommender) (outcomes [][]basket.Outcome) {
	for _, r := range all {
		r.Tune()
	}
	addTests()
	for _, r := range all {
		outcomes = append(outcomes, r.Test(math.MaxInt))
	}
	return outcomes
}

// CombineBaskets is Combine for a basket recommender.
func CombineBaskets(perNode ...[]basket.Outcome) Metrics {
	return Combine(task.ByKind(basket.Kind), Scores{Sums: basket.Sum(slices.Concat(perNode...))})
}

// BasketFigures returns the metrics of CombineBaskets that a table shows, with column titles.
func BasketFigures() []task.Figure {
	return []task.Figure{{Key: "ndcg@10", Title: "NDCG@10"}, {Key: "new_ndcg@10", Title: "new items"},
		{Key: "short_ndcg@10", Title: "short history"}, {Key: "hr@10", Title: "HR@10"}}
}

// BasketBaseline is a recommendation that a node can make without a model.
type BasketBaseline struct {
	Key, Name string // for JSON and for display
	phrase    string // for a release's verdict
	score     func(basket.Outcome) float64
}

// The baselines of a basket recommender.
var (
	Popularity = &BasketBaseline{"popularity", "popularity", "recommending the most popular items",
		func(o basket.Outcome) float64 { return o.Popular }}
	BuyAgain = &BasketBaseline{"buy_again", "buy-again",
		"recommending each customer's earlier purchases",
		func(o basket.Outcome) float64 { return o.BuyAgain }}
)

// BasketBaselines returns all baselines of a basket recommender.
func BasketBaselines() []*BasketBaseline { return []*BasketBaseline{Popularity, BuyAgain} }

// Of returns the baseline's outcomes on the same baskets. It ranks new items by popularity.
func (b *BasketBaseline) Of(outcomes []basket.Outcome) (own []basket.Outcome) {
	for _, o := range outcomes {
		o.Served, o.ServedNew = b.score(o), o.PopularNew
		own = append(own, o)
	}
	return own
}

// Slice is a part of the test baskets on which recommenders are compared.
type Slice struct {
	Key, Title string
	Baselines  []*BasketBaseline
	// score returns a basket's NDCG, and whether the basket is in the slice.
	score func(basket.Outcome) (float64, bool)
	// sum indexes the model's total in basket.Sum. The baselines' totals follow it. The number of
	// baskets precedes it, unless the slice has all baskets.
	sum    int
	phrase string // for a release's verdict
}

// Receipts is the key of the only slice of a log without customers.
const Receipts = "receipts"

// BasketSlices returns the slices for a schema, which may be nil. The first has all baskets.
func BasketSlices(s *schemas.Schema) []Slice {
	whole := func(o basket.Outcome) (float64, bool) { return o.Served, true }
	unseen := func(o basket.Outcome) (float64, bool) { return o.ServedNew, o.HasNew }
	short := func(o basket.Outcome) (float64, bool) { return o.Served, o.Short }
	popular, all := []*BasketBaseline{Popularity}, BasketBaselines()
	if schemas.HasReceipts(s) { // without histories, all slices are the same
		return []Slice{{Receipts, "the rest of a receipt", popular, whole, basket.SumServed, Receipts}}
	}
	return []Slice{
		{"whole_baskets", "whole baskets", all, whole, basket.SumServed, "whole baskets"},
		{"new_items", "items new to the customer", popular, unseen, basket.SumNewServed, "new items"},
		{"short_history", "customers with a short history", all, short, basket.SumShortServed,
			"short histories"},
	}
}

// JointConfidence returns the level at which the intervals of all slices hold together.
func JointConfidence(all []Slice) float64 { return 1 - (1-Confidence)/float64(len(all)) }

// Of returns the outcomes of the slice's baskets, with the slice's score as Served.
func (s Slice) Of(outcomes []basket.Outcome) (some []basket.Outcome) {
	for _, o := range outcomes {
		if score, ok := s.score(o); ok {
			some = append(some, basket.Outcome{Customer: o.Customer, Served: score})
		}
	}
	return some
}

// NDCG returns the only metric of a slice.
func (s Slice) NDCG(outcomes []basket.Outcome) Metrics {
	f := CombineBaskets(s.Of(outcomes))
	f.Values = f.Values[:min(len(f.Values), 1)]
	return f
}

// Strongest returns the slice's best baseline on the baskets of all nodes.
func (s Slice) Strongest(outcomes []basket.Outcome) *BasketBaseline {
	best := s.Baselines[0]
	for _, b := range s.Baselines[1:] {
		if s.NDCG(b.Of(outcomes)).Advantage(s.NDCG(best.Of(outcomes))) > 0 {
			best = b
		}
	}
	return best
}

// Compare compares two models on the same baskets, with a confidence interval at the given level
// that is clustered by customer. It returns nil if the slice has none of the baskets.
func (s Slice) Compare(with, without []basket.Outcome, level float64) *Gain {
	own, others := s.Of(with), s.Of(without)
	if own == nil {
		return nil
	}
	var a, b []eval.RowScore
	for i := range own {
		a = append(a, eval.RowScore{Value: own[i].Served, Weight: 1})
		b = append(b, eval.RowScore{Value: others[i].Served, Weight: 1})
	}
	g := &Gain{Value: CombineBaskets(own).Advantage(CombineBaskets(others))}
	customers := series.DenseIDs(len(own), func(i int) float64 { return own[i].Customer })
	interval := eval.ClusteredInterval{Confidence: level, MinClusters: MinGroups}
	if margin, ok := interval.Margin(a, b, customers); ok && slices.Max(customers)+1 >= MinGroups {
		g.SetMargin(margin)
	}
	return g
}
