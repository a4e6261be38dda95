package oversight

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// Order describes an erasure order or a recall order, and its progress.
type Order struct {
	Number  uint64    `json:"order"`
	Record  uint64    `json:"record"`
	Time    time.Time `json:"time"` // according to the issuer's clock
	By      string    `json:"by"`
	Reason  string    `json:"reason,omitempty"`
	Model   string    `json:"model,omitempty"` // set only for a recall
	Version uint64    `json:"version,omitempty"`
	// if this order repeats an erasure order, that order's number
	Repeats uint64 `json:"repeats,omitempty"`
	Coverage

	Nodes       []string      `json:"nodes"` // nodes that must confirm the order
	Outstanding []Outstanding `json:"outstanding"`
	// Unchecked lists the nodes that confirmed an erasure under the weaker rules of an older
	// version of choir; see LegacyDoneNote.
	Unchecked []string `json:"unchecked,omitempty"`
	// Skipped names, by node, the tables that their owner declared to describe no customers.
	Skipped map[string]string `json:"skipped_tables,omitempty"`
}

// Outstanding describes a node that has not yet confirmed that it carried out an erasure or recall
// order.
type Outstanding struct {
	Node    string `json:"node"`
	Outcome string `json:"outcome,omitempty"` // the node's last response, if any
	Revoked bool   `json:"revoked,omitempty"` // the node was revoked or has left
	// Gaps is a comma-separated list of the reasons why the node's erasure was only partial, as in
	// audit.Confirmation. Older nodes do not report it.
	Gaps string `json:"gaps,omitempty"`
	FollowUp
}

// OrderOf converts the state of an erasure or recall order in the audit log to an Order. The
// callback `departed` reports whether a node is no longer a member of the federation.
func OrderOf(s audit.OrderState, departed func(node string) bool, next FollowUps) Order {
	r := s.Order
	o := Order{Number: r.Number, Record: s.Leaf, Time: time.UnixMilli(r.TimeMS).UTC(), By: r.By,
		Reason: r.Reason, Model: r.Model, Version: r.Version, Repeats: r.Repeats,
		Nodes: append([]string{}, s.Asked...), Outstanding: []Outstanding{}}
	for _, node := range s.Outstanding() {
		a := s.Answers[node]
		o.Outstanding = append(o.Outstanding,
			Outstanding{node, a.Outcome, departed(node), a.Gaps, next(s, node)})
	}
	if r.Erases() {
		o.Unchecked = Unchecked(s.Asked, s.Checked(), o.Outstanding)
	}
	o.Skipped = s.Skipped()
	return o.WithCoverage(r)
}

// Done returns the number of nodes that have confirmed the order as done.
func (o Order) Done() int { return len(o.Nodes) - len(o.Outstanding) - len(o.Unverified) }

// awaitsDelay reports whether an erasure may still be in a member's cancellation delay.
func (o Order) awaitsDelay() bool {
	return o.Model == "" && o.Device == "" && slices.ContainsFunc(o.Outstanding,
		func(n Outstanding) bool { return n.Outcome == "" && !n.Revoked })
}

// needsRepeat reports whether a member may be unable to confirm an erasure unless it is repeated.
func (o Order) needsRepeat() bool {
	return o.Model == "" && slices.ContainsFunc(o.Outstanding, func(n Outstanding) bool {
		return !n.Revoked && !n.IsPending() &&
			(n.Outcome == audit.OutcomeLost || n.Outcome == audit.OutcomeInherited)
	})
}

// What describes the order and its reason in one line.
func (o Order) What() string {
	text := "erase a customer"
	if o.Repeats > 0 {
		text = fmt.Sprintf("erase the customer of order %d again", o.Repeats)
	}
	if o.Device != "" {
		text = "erase all rows of " + o.Device
	} else if len(o.OnlyID) > 0 {
		text += " (devices search only for that id)"
	}
	if o.Model != "" {
		text = fmt.Sprintf("recall release %d of %s", o.Version, o.Model)
	}
	if o.Reason != "" {
		text += ": " + o.Reason
	}
	return format.OneLine(text)
}

// String returns the node's name, and the reason why the node has not confirmed the order.
func (n Outstanding) String() string {
	why := map[string]string{
		"":                     "no response yet",
		audit.OutcomeCancelled: "refused by the node owner",
		audit.OutcomeMoved:     "has moved, and its old machine may still hold the rows",
		audit.OutcomePartial:   "partial: " + gapsText(n.Gaps),
		audit.OutcomeLost: "the node cannot carry out the order, for example after it was restored " +
			"from a backup; repeat the order",
		audit.OutcomeInherited: "holds rows restored from another node that the order covers; " +
			"repeat the order",
	}[n.Outcome]
	switch {
	case n.Revoked && n.Outcome == "":
		why = "no longer a member"
	case n.Revoked && n.Outcome == audit.OutcomeInherited:
		why = "no longer a member, and may still hold the rows that it took over"
	case n.Revoked: // it will confirm nothing more
	case n.IsPending():
		why = fmt.Sprintf("repeated as order %d, which awaits confirmation", n.RepeatedAs)
	case n.RepeatedAs > 0 && n.Outcome == audit.OutcomeInherited:
		why = fmt.Sprintf("repeated as order %d; see that order", n.RepeatedAs)
	case n.MovedIn:
		why = "took over the rows in a move; it confirms by itself five minutes after the order " +
			"stops being pending there; otherwise repeat the order"
	}
	return fmt.Sprintf("%s (%s)", n.Node, why)
}
