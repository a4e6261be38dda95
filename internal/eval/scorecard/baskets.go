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
// of baskets or events. To add a baseline or a slice, extend a Log.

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
	sum := basket.Sum(slices.Concat(perNode...))
	return Combine(LogOfSums(sum.Sums).Task(), Scores{Sums: sum})
}

// BasketFigures returns the Figures of a purchase log.
func BasketFigures() []task.Figure { return PurchaseLog.Figures }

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
	RecentlyViewed = &BasketBaseline{"recently_viewed", "recently viewed",
		"recommending each visitor's recently viewed items", BuyAgain.score}
)

// BasketBaselines returns the baselines of a purchase log.
func BasketBaselines() []*BasketBaseline { return PurchaseLog.Baselines() }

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
	Phrase string // for a release's verdict and metrics
}

// Receipts is the key of the only slice of a log without customers.
const Receipts = "receipts"

// BasketSlices returns the slices for a schema, which may be nil. The first has all cases.
func BasketSlices(s *schemas.Schema) []Slice {
	if schemas.HasReceipts(s) { // without histories, all slices are the same
		return []Slice{{Key: Receipts, Title: "the rest of a receipt", Phrase: Receipts,
			Baselines: []*BasketBaseline{Popularity}, score: everyCase, sum: basket.SumServed}}
	}
	return slices.Clone(LogOf(s).Slices)
}

// ShownSlices returns those of BasketSlices that a report on the outcomes shows; see Slice.Shown.
// A purchase log keeps its empty slices.
func ShownSlices(s *schemas.Schema, outcomes []basket.Outcome) []Slice {
	e := basket.Sum(outcomes)
	return slices.DeleteFunc(BasketSlices(s), func(part Slice) bool {
		return s.Problem() == schemas.Events && !part.Shown(e.Examples, e.Sums)
	})
}

// Shown reports whether the slice is worth showing, given the totals of basket.Sum. The first slice
// always is. The others need cases, and the next items must not be all of them.
func (s Slice) Shown(cases int64, sums []int64) bool {
	count, _ := s.Totals(cases, sums)
	return s.sum == basket.SumServed ||
		count > 0 && (s.sum != basket.SumNext+1 || count < cases*basket.SumUnit)
}

// Totals picks the slice's part of the totals of basket.Sum: its number of cases, and the sums of
// NDCG for the model and then for each baseline. All are in units of 1/basket.SumUnit.
func (s Slice) Totals(cases int64, sums []int64) (count int64, ndcg []int64) {
	all := make([]int64, basket.EventSumsLen)
	copy(all, sums)
	count = cases * basket.SumUnit
	if s.sum != basket.SumServed {
		count = all[s.sum-1]
	}
	return count, all[s.sum:][:1+len(s.Baselines)]
}

// JointConfidence returns the level at which the intervals of all slices hold together.
func JointConfidence(all []Slice) float64 {
	return 1 - (1-Confidence)/float64(len(all))
}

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

// Phrase names the baseline in a sentence, such as "recommending the most popular items".
func (b *BasketBaseline) Phrase() string { return b.phrase }
