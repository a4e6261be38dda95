package task

import (
	"errors"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/job/family"
	"choir.example/model"
)

// basketTask computes the metrics of a basket recommender from the totals of basket.Sum. Only
// ByKind returns it, because these totals need a node's log rather than a model's outputs.
type basketTask struct {
	nextItemTask
	events bool // whether the log is an event log
}

// Figures lists the served NDCG@10 and its baselines, for all baskets or events and for each slice.
func (t basketTask) Figures() []Figure {
	const all = -1
	mean := func(key, title string, sum, count int) Figure {
		return Figure{key, title, false, func(e *model.Evaluation) int64 {
			sums := basketSums(e)
			if count == all {
				return ratio(sums[sum], e.Examples*basket.SumUnit)
			}
			return ratio(sums[sum], sums[count])
		}}
	}
	own := mean("buy_again", "buy-again", basket.SumBuyAgain, all)
	if t.events {
		own.Key, own.Title = "recently_viewed", "recently viewed"
	}
	whole := []Figure{mean("ndcg@10", "NDCG@10", basket.SumServed, all),
		mean("popularity", "popularity", basket.SumPopular, all), own}
	slice := func(key, title string, count int, of []Figure) (some []Figure) {
		for i, f := range of {
			some = append(some, mean(key+"_"+f.Key, f.Title+" on "+title, count+1+i, count))
		}
		return some
	}
	others := slice("short", "short histories", basket.SumShort, whole)
	if t.events {
		// Coordinators store the values by position, so the repeated items keep their place. New
		// evaluations have no such cases, which makes these values Unknown.
		others = slices.Concat(slice("next", "next items", basket.SumNext, whole),
			slice("repeat", "repeated items", basket.SumRepeat, whole),
			slice("purchase", "purchases", basket.SumPurchase, whole))
	}
	return slices.Concat(whole[:1], []Figure{{"hr@10", "HR@10", false, accuracy.compute}}, whole[1:],
		slice("new", "new items", basket.SumNew, whole[:2]), others,
		[]Figure{{"loss", "ranking loss", true, loss.compute}})
}

// basketSums returns e.Sums, which are omitted if they are all zero.
func basketSums(e *model.Evaluation) (sums [basket.EventSumsLen]int64) {
	copy(sums[:], e.Sums)
	return sums
}

func (t basketTask) sumsLen() int {
	if t.events {
		return basket.EventSumsLen
	}
	return basket.SumsLen
}

// Check verifies that every mean is between 0 and 1.
func (t basketTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	if len(e.Positives)+len(e.Negatives) > 0 || len(e.Sums) != 0 && len(e.Sums) != t.sumsLen() {
		return errors.New("the evaluation does not have the sums of a basket recommender")
	}
	sums := basketSums(e)
	ok := slices.Min(sums[:]) >= 0 && slices.Max(sums[:]) <= e.Examples*basket.SumUnit &&
		slices.Max(sums[basket.SumNew:basket.SumShort]) == sums[basket.SumNew]
	for slice := range slices.Chunk(sums[basket.SumShort:], basket.SliceLen) {
		ok = ok && slices.Max(slice) == slice[0]
	}
	switch {
	case !ok:
		return errors.New("a sum of NDCG values is negative or exceeds its number of baskets")
	case t.events && sums[basket.SumNext]+sums[basket.SumPurchase] < e.Examples*basket.SumUnit:
		return errors.New("an evaluated event is neither a next item nor a purchase")
	}
	return nil
}

// Within compares the NDCG@10 of two models, rounded to millionths.
func (t basketTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	ndcg := t.Figures()[0].compute
	return reference.Examples > 0 && variant.Examples > 0 && ndcg(reference)-ndcg(variant) <= ppm
}

func (t basketTask) Bounds(_ int, examples int64) (bins int, sums []family.Span) {
	return 0, []family.Span{{Len: t.sumsLen(), Stride: 1, Max: examples * basket.SumUnit}}
}
