package scorecard

import (
	"choir.example/internal/basket"
	"choir.example/internal/eval"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// minBaskets is the number of baskets or events that a slice needs to affect a verdict.
const minBaskets = 50

// CompareBaskets compares a recommender with its baselines, given the totals of basket.Sum. `base`
// is popularity on whole baskets. `why` is nil if the model beats popularity on some slice, and is
// not clearly below a baseline on any. It need not beat buy-again, which is often the best
// prediction of a whole basket but cannot recommend new items. The same holds for recently viewed
// items and the purchase in an event log.
func CompareBaskets(baskets int64, sums []int64) (own, base *choirv1.Figure, why *reasons.Reason) {
	log := LogOfSums(sums)
	_, whole := log.Slices[0].Totals(baskets, sums)
	mean := func(sum int64) *choirv1.Figure {
		f := log.Figures[0]
		return &choirv1.Figure{Key: f.Key, Title: f.Title,
			Millionths: (sum + baskets/2) / max(baskets, 1)}
	}
	own, base = mean(whole[0]), mean(whole[1])
	size := format.Count(baskets, log.Unit)
	if baskets < minBaskets {
		return own, base, reasons.New(reasons.TooFewEvaluated, size, minBaskets)
	}
	why = reasons.New(reasons.AtBaseline, Popularity.phrase, size)
	for _, slice := range log.Slices {
		if slice.ReportOnly {
			continue
		}
		count, ndcg := slice.Totals(baskets, sums)
		for i, b := range slice.Baselines {
			served, other := ndcg[0], ndcg[1+i]
			if leads(other, served, count, 2) {
				return own, base, reasons.New(reasons.BelowBaseline, b.phrase, slice.Phrase)
			}
			if b == Popularity && leads(served, other, count, 1) {
				why = nil
			}
		}
	}
	return own, base, why
}

// BasketVerdict applies CompareBaskets to the outcomes of all nodes.
func BasketVerdict(served []basket.Outcome) Verdict {
	e := basket.Sum(served)
	return BasketSumsVerdict(e.Examples, e.Sums)
}

// BasketSumsVerdict returns the verdict of CompareBaskets.
func BasketSumsVerdict(baskets int64, sums []int64) Verdict {
	switch _, _, why := CompareBaskets(baskets, sums); {
	case baskets < minBaskets:
		return TooFewRows
	case why != nil:
		return NotBetter
	}
	return Better
}

// IsBelowBaseline is the part of CompareBaskets that needs only the means over whole baskets.
func IsBelowBaseline(served, baseline float64, baskets int64) bool {
	count := baskets * basket.SumUnit
	return leads(int64(baseline*float64(count)), int64(served*float64(count)), count, 2)
}

// leads reports whether the mean a/count exceeds b/count by a tenth, and by z standard errors of a
// proportion. That error is an upper bound for a mean NDCG, so z can be small.
func leads(a, b, count int64, z float64) bool {
	x, y, n := float64(a)/float64(count), float64(b)/float64(count), float64(count)/basket.SumUnit
	return n >= minBaskets && x-y > max(y/10, z*eval.ProportionStdErr((x+y)/2, n))
}
