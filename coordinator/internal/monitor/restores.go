package monitor

import (
	"fmt"
	"slices"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/oversight"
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
	next := oversight.FollowUpsOf(a.State.Orders, nil)
	for _, n := range a.Nodes {
		if s, ok := latest[n.Name]; ok {
			a.checkInherited(n, s, next)
		}
	}
}

func (a *assessor) checkInherited(n Node, s audit.Succession, next oversight.FollowUps) {
	var open []uint64
	var lost advice.Text
	repeats := map[uint64]uint64{}
	for _, o := range a.State.Orders {
		// A node that has moved answers by itself, once it runs and the order's delay is over.
		moving := s.Basis == audit.BasisFinal && (!n.Present || a.since(o.Order.TimeMS) < weekend)
		if own := o.Answers[n.Name]; own.Outcome != audit.OutcomeInherited || own.Redone > 0 || moving {
			continue
		}
		switch f := next(o, n.Name); {
		case f.IsPending():
			repeats[o.Order.Number] = f.RepeatedAs
		case f.RepeatOutcome == audit.OutcomePartial, f.RepeatOutcome == audit.OutcomeInherited:
			continue // the later order has its own advice
		default:
			open = append(open, o.Order.Number)
		}
		if slices.Contains(o.Outstanding(), s.From) &&
			o.Answers[s.From].Outcome != audit.OutcomeUnverified {
			lost = advice.New("; if ", s.From, " is lost, run ", advice.Choir("cluster revoke NODE", s.From),
				", and have the officer run ", advice.Choir("privacy close NODE --reason TEXT", s.From))
		}
	}
	if len(open)+len(repeats) == 0 {
		return
	}
	verb := "restored"
	fix := advice.New("keep the node running until its owner's cancellation delay is over")
	if s.Basis == audit.BasisFinal {
		verb = "took over"
	}
	text := fmt.Sprintf("node %s %s the rows of %s, which may include erased customers",
		n.Name, verb, s.From)
	if len(open) > 0 {
		text += "; this reopened erasure " + oversight.OrderNumbers(open)
		fix = oversight.AskToRepeat(open)
	}
	if len(repeats) > 0 {
		text += "; " + oversight.DescribeRepeats(repeats)
	}
	a.add(&choirv1.Concern{Kind: overview.Restore, Text: text}, advice.New(fix, lost), n.Name)
}
