package baseline

import (
	"choir.example/internal/basket"
	"choir.example/internal/eval"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// JudgeBaskets is like Metrics.Judge for the totals of basket.Sum, which must cover a basket. `base`
// is popularity on whole baskets. A model passes if it beats popularity on some slice,
// and is not clearly below a baseline on any. It need not beat buy-again, which is often the best
// prediction of a whole basket but cannot recommend new items.
func JudgeBaskets(baskets int64, sums []int64) (own, base *choirv1.Figure, why *reasons.Reason) {
	var s [basket.SumsLen]int64
	copy(s[:], sums)
	metric := task.ByKind(basket.Kind).Figures()[0]
	own = figure(metric, (s[basket.SumServed]+baskets/2)/baskets)
	base = figure(metric, (s[basket.SumPopular]+baskets/2)/baskets)
	size := format.Count(baskets, "basket")
	if baskets < minGroups {
		return own, base, reasons.New(reasons.TooFewEvaluated, size, minGroups)
	}
	names := []string{Name(metric.Key), "recommending each customer's earlier purchases"}
	why = reasons.New(reasons.AtBaseline, names[0], size)
	for _, slice := range []struct {
		name  string
		count int64
		sums  []int64 // the model's, then the baselines'
	}{
		{"whole baskets", baskets * basket.SumUnit, s[:basket.SumNew]},
		{"new items", s[basket.SumNew], s[basket.SumNewServed:basket.SumShort]},
		{"short histories", s[basket.SumShort], s[basket.SumShortServed:]},
	} {
		for i, other := range slice.sums[1:] {
			if leads(other, slice.sums[0], slice.count, 2) {
				return own, base, reasons.New(reasons.BelowBaseline, names[i], slice.name)
			}
		}
		if leads(slice.sums[0], slice.sums[1], slice.count, 1) {
			why = nil
		}
	}
	return own, base, why
}

// leads reports whether the mean a/count exceeds b/count by a tenth, and by z standard errors of a
// proportion. That error is an upper bound for a mean NDCG, so z can be small.
func leads(a, b, count int64, z float64) bool {
	x, y, n := float64(a)/float64(count), float64(b)/float64(count), float64(count)/basket.SumUnit
	return n >= minGroups && x-y > max(y/10, z*eval.ProportionStdErr((x+y)/2, n))
}
