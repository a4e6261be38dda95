package monitor

import (
	"fmt"
	"slices"

	"choir.example/internal/present/overview"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// checkRestores raises an alert for each node whose restored rows have reopened erasure orders.
func (a *assessor) checkRestores() {
	latest := map[string]audit.Succession{}
	for _, s := range a.State.Ledger.Successions {
		latest[s.Node] = s
	}
	for _, n := range a.Nodes {
		if s, ok := latest[n.Name]; ok {
			a.checkInherited(n, s)
		}
	}
}

func (a *assessor) checkInherited(n Node, s audit.Succession) {
	var open []string
	lost := ""
	for _, o := range a.State.Orders {
		// A node that has moved answers by itself, once it runs and the order's delay is over.
		moving := s.Basis == audit.BasisFinal && (!n.Present || a.since(o.Order.TimeMS) < weekend)
		if own := o.Answers[n.Name]; own.Outcome != audit.OutcomeInherited || own.Redone > 0 || moving {
			continue
		}
		open = append(open, fmt.Sprint(o.Order.Number))
		if slices.Contains(o.Outstanding(), s.From) &&
			o.Answers[s.From].Outcome != audit.OutcomeUnverified {
			lost = fmt.Sprintf("; if %s is lost, run choir cluster revoke %[1]s, and have the officer "+
				"run choir privacy close %[1]s --reason TEXT", s.From)
		}
	}
	if len(open) > 0 {
		a.add(&choirv1.Concern{Kind: overview.Restore,
			Text: fmt.Sprintf("node %s restored the rows of %s, which may include erased customers; "+
				"reopened erasure orders: %s", n.Name, s.From, overview.Names(open)),
			Cure: "ask an officer to repeat each order, as in choir privacy erase --again " + open[0] +
				" --owner-file FILE" + lost}, n.Name)
	}
}
