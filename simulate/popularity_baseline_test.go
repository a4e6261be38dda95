package simulate

import (
	"math/rand/v2"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// The ten most popular items are 12 and 1 to 9. For a customer who already has item 1, item 10
// moves into the top ten. The row in which that customer buys item 1 again is not counted.
func TestPopularHitRate(t *testing.T) {
	train := []float32{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 12}
	has := [][]int32{nil, nil, {1}, {1}, {1}}
	if got := popularHitRate(train, []float32{12, 10, 10, 11, 1}, has); got != .5 {
		t.Errorf("HR@10 %v, want 2 of 4", got)
	}
}

// There are 300 items, and half of all purchases are among the 20 items that follow the previous
// purchase. A recommender that has learnt this pattern rarely gets its top recommendation right,
// but must not be reported as performing at chance level. It is reported that way only if its top
// ten do not beat the most popular items.
func TestChanceOfARecommender(t *testing.T) {
	const items, bestseller = 300, 1
	rng := rand.New(rand.NewPCG(1, 0))
	next := func(before int32) int32 {
		return 1 + (before+rng.Int32N([]int32{20, items}[rng.IntN(2)]))%items
	}
	for _, patternEnds := range []bool{false, true} {
		h := &datasets.Histories{MaxItem: items}
		for customer := range 100 {
			bought := []int32{next(0)}
			if customer%2 == 0 {
				bought = append(bought, bestseller)
			}
			for len(bought) < 60 {
				bought = append(bought, next(bought[len(bought)-1]))
			}
			last := next(bought[len(bought)-1])
			if patternEnds {
				last = bestseller
			}
			h.Train, h.Validation = append(h.Train, bought), append(h.Validation, last)
		}
		// so that the popularity baseline misses one purchase
		h.Validation[0] = 1 + (h.Train[0][59]+items/2)%items
		x := smallShop(t, model.RecommendCounts)
		x.Own.Data = &dataset.Dataset{Train: h.Windows(3), Tables: []int{items + 1},
			Schema: (&samples.Purchases{Items: make([]string, items)}).Schema(3)}
		x.Own.Data.Test, x.Own.Data.TestHas = h.Queries(3, false)
		r, err := Run(t.Context(), x, RunConfig{})
		if err != nil {
			t.Fatal(err)
		}
		if r.Chance != patternEnds {
			t.Errorf("the pattern ends: %v; chance is %v with %v", patternEnds, r.Chance, r.Figures)
		}
	}
}
