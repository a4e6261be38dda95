package basket

import (
	"math"
	"slices"

	"choir.example/internal/eval"
)

// These constants index the Sums of a basket recommender's evaluation. SumNew and SumShort count
// baskets, and the others add up their NDCG@10. All are in units of 1/SumUnit.
const (
	SumServed = iota
	SumPopular
	SumBuyAgain
	SumNew
	SumNewServed
	SumNewPopular
	SumShort
	SumShortServed
	SumShortPopular
	SumShortBuyAgain
	SumsLen

	SumUnit = 1_000_000
)

// The Sums of an event log continue with three slices. Each is laid out like the one at SumShort,
// which stays zero: the number of events, then the totals of the model and of the two baselines.
const (
	SumNext   = SumsLen + iota*SliceLen
	SumRepeat // zero, except in the stored evaluations of earlier versions
	SumPurchase
	EventSumsLen

	SliceLen = SumsLen - SumShort
)

// Sum returns the totals of outcomes, which add up exactly over nodes. Each basket or event is one
// example, and is correct if any of its items was recommended.
func Sum(outcomes []Outcome) (e eval.Evaluation) {
	if len(outcomes) == 0 {
		return e
	}
	e.Examples, e.Sums = int64(len(outcomes)), make([]int64, SumsLen)
	if slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Next || o.Purchase }) {
		e.Sums = make([]int64, EventSumsLen)
	}
	add := func(first int, values ...float64) {
		for i, v := range values {
			e.Sums[first+i] += int64(math.Round(v * SumUnit))
		}
	}
	for _, o := range outcomes {
		e.Loss += int64(math.Round(o.Loss() * eval.LossUnit))
		add(SumServed, o.Served, o.Popular, o.BuyAgain)
		if o.Served > 0 {
			e.Correct++
		}
		if o.HasNew {
			add(SumNew, 1, o.ServedNew, o.PopularNew)
		}
		addSlice := func(has bool, first int) {
			if has {
				add(first, 1, o.Served, o.Popular, o.BuyAgain)
			}
		}
		addSlice(o.Short, SumShort)
		addSlice(o.Next, SumNext)
		addSlice(o.Purchase, SumPurchase)
	}
	return e
}

// MinEffect returns the smallest increase in the mean of Outcome.Loss that matters in practice.
func MinEffect() eval.MinEffect { return eval.MinEffect{Absolute: .002} }
