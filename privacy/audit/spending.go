package audit

import (
	"maps"
	"math"
	"slices"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Spending is the epsilon that the rows of one node have spent in all private jobs. Each figure
// takes its best order, so it is a guarantee only if the jobs did not depend on earlier results;
// otherwise the cap is.
type Spending struct {
	Node    string
	Epsilon float64     // of the period that has spent most
	Base    float64     // of all days outside Periods, also of future ones
	Periods []dp.Period // days that jobs with a window have read, ascending; nodes may share it
}

// Spending returns the spending of some nodes, at a delta.
func (l Ledger) Spending(nodes []string, delta float64) []Spending {
	all, known := make([]Spending, len(nodes)), map[*total]Spending{}
	for i, node := range nodes {
		t := l.total(node)
		s, ok := known[t]
		if !ok {
			s = Spending{Base: min(t.Base.Epsilon(delta), math.MaxFloat32), Periods: t.Periods(delta)}
			s.Epsilon = s.Base
			for k := range s.Periods {
				p := &s.Periods[k]
				p.Epsilon = min(p.Epsilon, math.MaxFloat32) // JSON has no infinity
				s.Epsilon = max(s.Epsilon, p.Epsilon)
			}
			known[t] = s
		}
		s.Node = node
		all[i] = s
	}
	return all
}

// spending adds what the nodes have spent.
func (r *Report) spending(h *history) {
	r.Delta = mechanism.TotalsDelta(h.capDelta)
	r.Spending = h.ledger.Spending(slices.Sorted(maps.Keys(h.ledger.totals)), r.Delta)
	for i := range r.Spending {
		r.Spending[i].Node = printable(r.Spending[i].Node)
	}
}
