package livequality

import (
	"slices"

	"choir.example/internal/eval/scorecard"
)

// Failure says where a model is clearly worse than its baseline on live rows.
type Failure struct {
	Nodes []string // sorted; never empty
	// Result is that of the node with the largest gap. If Pooled is true, it is that of all reporting
	// nodes, because none of them has enough rows on its own. Nodes then lists those that trail.
	scorecard.Result
	Pooled bool
	Worst  string // the node of Result, unless Pooled is true
}

// liveRows sums the newest points of one or more nodes.
type liveRows struct {
	score Score // combined by rows
	noise float64
	cards fleetCards
}

func (l *liveRows) add(s series, p point, newest uint32) {
	l.score = l.score.Plus(p.byRows())
	l.noise += float64(p.Rows) * float64(p.Rows) / p.Weight
	l.cards.add(s, p, newest)
}

// worse returns the result that shows the model to be clearly worse than its baseline, or nil.
func (l *liveRows) worse(metric string, rareClasses bool) *scorecard.Result {
	// Only a basket recommender has baselines in its score, and it has no cards.
	s := l.score
	if base := max(s.Popularity, s.BuyAgain); base > 0 {
		r := scorecard.Result{Metric: metric, Model: s.Sum / s.Weight, Baseline: base / s.Weight,
			Weight: s.Weight * s.Weight / l.noise}
		if r.ClearlyWorse() {
			return &r
		}
		return nil
	}
	return scorecard.LiveWorse(KindOf(metric), rareClasses, l.cards.days[:])
}

// trails reports whether the model is worse than its baseline, however slightly.
func (l *liveRows) trails(metric string, rareClasses bool) bool {
	m := l.cards.message(metric, rareClasses)
	switch {
	case m == nil:
		return l.score.Sum < max(l.score.Popularity, l.score.BuyAgain)
	case isErrorMetric(m.Metric) || m.Metric == scorecard.CrossEntropy:
		return m.Model > m.Baseline
	}
	return m.Model < m.Baseline
}

// findFailure tests each node on its own newest days, so that good nodes cannot hide a bad one. If
// none fails, it tests `all`, the sum of the nodes. It returns nil if that passes too.
func findFailure(metric string, rareClasses bool, nodes []series, all *liveRows) *Failure {
	var f Failure
	var trailing []string
	for _, s := range nodes {
		var own liveRows
		for _, p := range s.live(s.last().day) {
			own.add(s, p, s.last().day)
		}
		if own.trails(metric, rareClasses) {
			trailing = append(trailing, s.node)
		}
		if r := own.worse(metric, rareClasses); r != nil {
			if f.Nodes == nil || gap(*r) > gap(f.Result) {
				f.Result, f.Worst = *r, s.node
			}
			f.Nodes = append(f.Nodes, s.node)
		}
	}
	if f.Nodes == nil {
		r := all.worse(metric, rareClasses)
		if r == nil || trailing == nil {
			return nil
		}
		f = Failure{Nodes: trailing, Result: *r, Pooled: true}
	}
	slices.Sort(f.Nodes)
	return &f
}

// gap returns the distance between a model and its baseline, relative to the larger of the two.
func gap(r scorecard.Result) float64 {
	return 1 - min(r.Model, r.Baseline)/max(r.Model, r.Baseline)
}
