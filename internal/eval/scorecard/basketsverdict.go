package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/eval"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// minBasketLead is the smallest lead in NDCG that matters, as a share of the lower value.
	minBasketLead = .1
	// A lead or a loss needs this many standard errors of a proportion. That error is an upper bound
	// for a mean NDCG, so the numbers can be small.
	aheadZScore, behindZScore = 1, 2
	// minUndecidedShare is the share of all cases that a slice needs to postpone a verdict. A rarer
	// slice could postpone it forever.
	minUndecidedShare = .1
)

// SliceLead compares a recommender with the strongest baseline of one slice.
type SliceLead struct {
	Slice    Slice
	Baseline *BasketBaseline
	Cases    int64
	Served   float64 // the recommender's NDCG@10
	Gain     float64 // in NDCG@10
	Lead     Lead

	needed int64 // if Lead is Undecided, the number of cases on which Gain would be significant
}

// BasketLeads holds the comparisons behind a recommender's verdict. The first is on all cases.
type BasketLeads []SliceLead

// SliceLeads compares a recommender with its baselines, given the totals of basket.Sum. Releases
// have only these totals, so callers that have each outcome must sum them too.
func SliceLeads(cases int64, sums []int64) (all BasketLeads) {
	for _, slice := range LogOfSums(sums).Slices {
		count, ndcg := slice.Totals(cases, sums)
		baselines := ndcg[1:]
		strongest := slices.Index(baselines, slices.Max(baselines))
		mean := func(sum int64) float64 { return float64(sum) / float64(max(count, 1)) }
		one := compareMeans(mean(ndcg[0]), mean(baselines[strongest]), count/basket.SumUnit)
		one.Slice = slice
		one.Baseline = slice.Baselines[strongest]
		if one.Lead == Undecided && float64(one.Cases) < minUndecidedShare*float64(cases) {
			one.Lead = Level
		}
		all = append(all, one)
	}
	return all
}

// LeadsOf is SliceLeads for the outcomes of all nodes.
func LeadsOf(served []basket.Outcome) BasketLeads {
	e := basket.Sum(served)
	return SliceLeads(e.Examples, e.Sums)
}

// compareMeans tests the difference between two mean NDCG values on the same cases.
func compareMeans(served, baseline float64, cases int64) SliceLead {
	s := SliceLead{Cases: cases, Served: served, Gain: served - baseline, Lead: Level}
	if math.Abs(s.Gain) <= minBasketLead*min(served, baseline) {
		return s
	}
	z := float64(aheadZScore)
	if s.Gain < 0 {
		z = behindZScore
	}
	ratio := z * eval.ProportionStdErr((served+baseline)/2, 1) / s.Gain
	s.needed = max(int64(ratio*ratio)+1, MinVerdictGroups)
	switch {
	case s.Gain > 0 && cases >= s.needed:
		s.Lead = Ahead
	case s.Gain > 0:
		s.Lead = Undecided
	case cases >= s.needed:
		s.Lead = Behind
	}
	return s
}

// Of returns the comparison on the slice with the given key. A key that the log lacks, such as
// Receipts, stands for all cases.
func (all BasketLeads) Of(key string) SliceLead {
	return all[max(slices.IndexFunc(all, func(s SliceLead) bool { return s.Slice.Key == key }), 0)]
}

// First returns the first slice with the given lead, which must exist.
func (all BasketLeads) First(lead Lead) SliceLead {
	return all[slices.IndexFunc(all, func(s SliceLead) bool { return s.Lead == lead })]
}

// Decide returns the recommender's verdict.
func (all BasketLeads) Decide() Decision {
	var leads []Lead
	for _, s := range all {
		leads = append(leads, s.Lead)
	}
	return Decide(Size{Groups: all[0].Cases}, leads...)
}

// Reason says why the verdict is not Better, and is nil if it is. `unit` is that of the Log.
func (all BasketLeads) Reason(unit string) *reasons.Reason {
	size := Size{Unit: unit, Groups: all[0].Cases}
	switch d := all.Decide(); {
	case d.Verdict == Better:
		return nil
	case d.Worse:
		s := all.First(Behind)
		return reasons.New(reasons.BelowBaseline, s.Baseline.phrase, s.Slice.Phrase)
	case d.Verdict == NotBetter:
		return reasons.New(reasons.AtBaseline, all[0].Baseline.phrase, format.Count(size.Groups, unit))
	case size.Shortage() != nil:
		return size.Shortage()
	}
	s := all.First(Undecided)
	count := format.Count(s.Cases, unit)
	if s.Cases < size.Groups {
		count += " for " + s.Slice.Phrase
	}
	return reasons.New(reasons.TooFewEvaluated, count, s.needed)
}

// CompareBaskets returns a release's NDCG@10 on all cases, that of popularity, and the Reason of
// its verdict, given the totals of basket.Sum.
func CompareBaskets(baskets int64, sums []int64) (own, base *choirv1.Figure, why *reasons.Reason) {
	log := LogOfSums(sums)
	_, whole := log.Slices[0].Totals(baskets, sums)
	mean := func(sum int64) *choirv1.Figure {
		f := log.Figures[0]
		return &choirv1.Figure{Key: f.Key, Title: f.Title,
			Millionths: (sum + baskets/2) / max(baskets, 1)}
	}
	return mean(whole[0]), mean(whole[1]), SliceLeads(baskets, sums).Reason(log.Unit)
}

// IsBelowBaseline reports whether the means over all cases alone make a recommender clearly worse.
// They cannot show that it is better, because it may be behind on a slice.
func IsBelowBaseline(served, baseline float64, baskets int64) bool {
	return BasketLeads{compareMeans(served, baseline, baskets)}.Decide().Worse
}
