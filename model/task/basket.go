package task

import (
	"errors"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/job/family"
	"choir.example/model"
)

// basketTask computes the metrics of a basket recommender from the totals of basket.Sum. Only
// ByKind returns it, because these totals need a node's purchase log rather than a model's outputs.
type basketTask struct{ nextItemTask }

// Figures lists the served NDCG@10 and its baselines: for all baskets, for items that are new to
// the customer, and for customers with a short history.
func (basketTask) Figures() []Figure {
	const allBaskets = -1
	mean := func(key, title string, sum, count int) Figure {
		return Figure{key, title, false, func(e *model.Evaluation) int64 {
			sums := basketSums(e)
			if count == allBaskets {
				return ratio(sums[sum], e.Examples*basket.SumUnit)
			}
			return ratio(sums[sum], sums[count])
		}}
	}
	return []Figure{
		mean("ndcg@10", "NDCG@10", basket.SumServed, allBaskets),
		{"hr@10", "HR@10", false, accuracy.compute},
		mean("popularity", "popularity", basket.SumPopular, allBaskets),
		mean("buy_again", "buy-again", basket.SumBuyAgain, allBaskets),
		mean("new_ndcg@10", "NDCG@10 on new items", basket.SumNewServed, basket.SumNew),
		mean("new_popularity", "popularity on new items", basket.SumNewPopular, basket.SumNew),
		mean("short_ndcg@10", "NDCG@10 on short histories", basket.SumShortServed, basket.SumShort),
		mean("short_popularity", "popularity on short histories",
			basket.SumShortPopular, basket.SumShort),
		mean("short_buy_again", "buy-again on short histories",
			basket.SumShortBuyAgain, basket.SumShort),
		{"loss", "ranking loss", true, loss.compute},
	}
}

// basketSums returns e.Sums, which are omitted if they are all zero.
func basketSums(e *model.Evaluation) (sums [basket.SumsLen]int64) {
	copy(sums[:], e.Sums)
	return sums
}

// Check verifies that every mean is between 0 and 1.
func (basketTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	sums := basketSums(e)
	switch {
	case len(e.Positives)+len(e.Negatives) > 0 || len(e.Sums) != 0 && len(e.Sums) != len(sums):
		return errors.New("the evaluation does not have the sums of a basket recommender")
	case slices.Min(sums[:]) < 0 || slices.Max(sums[:]) > e.Examples*basket.SumUnit ||
		slices.Max(sums[basket.SumNew:basket.SumShort]) > sums[basket.SumNew] ||
		slices.Max(sums[basket.SumShort:]) > sums[basket.SumShort]:
		return errors.New("a sum of NDCG values is negative or exceeds its number of baskets")
	}
	return nil
}

// Within compares the NDCG@10 of two models, rounded to millionths.
func (t basketTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	ndcg := t.Figures()[0].compute
	return reference.Examples > 0 && variant.Examples > 0 && ndcg(reference)-ndcg(variant) <= ppm
}

func (basketTask) Bounds(_ int, examples int64) (bins int, sums []family.Span) {
	return 0, []family.Span{{Len: basket.SumsLen, Stride: 1, Max: examples * basket.SumUnit}}
}
