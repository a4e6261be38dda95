package basket

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

// Kind takes the place of the label's kind for a basket recommender, whose metrics differ from
// those of other recommenders. See task.ByKind.
const Kind schemas.Kind = "basket"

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

// Sum returns the totals of outcomes, which add up exactly over nodes. Each basket is one example,
// and is correct if any of its items was recommended.
func Sum(outcomes []Outcome) (e eval.Evaluation) {
	if len(outcomes) == 0 {
		return e
	}
	e.Examples, e.Sums = int64(len(outcomes)), make([]int64, SumsLen)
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
		if o.Short {
			add(SumShort, 1, o.Served, o.Popular, o.BuyAgain)
		}
	}
	return e
}

// MinEffect returns the smallest increase in the mean of Outcome.Loss that matters in practice.
func MinEffect() eval.MinEffect { return eval.MinEffect{Absolute: .002} }
