package audit

import (
	"maps"
	"math"
	"slices"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Spending is the epsilon that one node's rows have spent over all private jobs. Each value is
// computed at the Rényi order that minimises it. The value is therefore a guarantee only if the
// jobs were not chosen based on earlier results. Otherwise, only the federation's cap on epsilon is
// guaranteed.
type Spending struct {
	Node    string
	Epsilon float64     // highest epsilon of any period
	Base    float64     // epsilon of all days outside Periods, including future days
	Periods []dp.Period // days read by jobs with a window, ascending; nodes may share this slice
}

// Spending returns the spending of each of the nodes, with epsilon computed at the given delta.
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
				p.Epsilon = min(p.Epsilon, math.MaxFloat32) // JSON cannot represent infinity
				s.Epsilon = max(s.Epsilon, p.Epsilon)
			}
			known[t] = s
		}
		s.Node = node
		all[i] = s
	}
	return all
}

// spending adds each node's spent privacy budget to the report.
func (r *Report) spending(h *history) {
	r.Delta = mechanism.TotalsDelta(h.capDelta)
	r.Spending = h.ledger.Spending(slices.Sorted(maps.Keys(h.ledger.totals)), r.Delta)
	for i := range r.Spending {
		r.Spending[i].Node = printable(r.Spending[i].Node)
	}
}
