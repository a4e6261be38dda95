package audit

import (
	"maps"
	"math"
	"slices"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Spending is the epsilon that one node's rows have spent over all private jobs. Each epsilon is
// computed at the Rényi order that gives the lowest value. These values are valid guarantees only
// if no job was chosen based on the results of earlier jobs. If one was, only the federation's cap
// on epsilon is guaranteed.
type Spending struct {
	Node    string
	Epsilon float64 // Epsilon is the highest epsilon that any of the node's rows has spent.
	// Base is the epsilon of the rows that arrived on days not listed in Periods. It also applies
	// to rows that arrive in the future.
	Base float64
	// Periods lists ranges of days in date order, each with the epsilon spent by the rows that
	// arrived on those days. It covers the days that jobs with a `window` setting have read.
	// Several nodes may share this slice.
	Periods []dp.Period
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
