package oversight

import (
	"fmt"
	"time"

	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// Order is an erasure or a recall, and how far it is.
type Order struct {
	Number  uint64    `json:"order"`
	Record  uint64    `json:"record"`
	Time    time.Time `json:"time"` // by the clock of the person who gave it
	By      string    `json:"by"`
	Reason  string    `json:"reason,omitempty"`
	Model   string    `json:"model,omitempty"` // of a recall
	Version uint64    `json:"version,omitempty"`
	Repeats uint64    `json:"repeats,omitempty"` // number of the first erasure of the same customer

	Nodes       []string      `json:"nodes"` // that are to confirm it
	Outstanding []Outstanding `json:"outstanding"`
	// those whose "done" for an erasure follows the older rules; see LegacyDoneNote
	Unchecked []string `json:"unchecked,omitempty"`
}

// Outstanding is a node that has not confirmed an order as done.
type Outstanding struct {
	Node    string `json:"node"`
	Outcome string `json:"outcome,omitempty"` // its last answer
	Revoked bool   `json:"revoked,omitempty"` // or withdrawn
	// why its answer is partial, as in audit.Confirmation; older nodes do not say
	Gaps string `json:"gaps,omitempty"`
}

// OrderOf describes an order. departed reports whether a node is no longer a member.
func OrderOf(s audit.OrderState, departed func(node string) bool) Order {
	r := s.Order
	o := Order{Number: r.Number, Record: s.Leaf, Time: time.UnixMilli(r.TimeMS).UTC(), By: r.By,
		Reason: r.Reason, Model: r.Model, Version: r.Version, Repeats: r.Repeats,
		Nodes: append([]string{}, s.Asked...), Outstanding: []Outstanding{}}
	for _, node := range s.Outstanding() {
		a := s.Answers[node]
		o.Outstanding = append(o.Outstanding, Outstanding{node, a.Outcome, departed(node), a.Gaps})
	}
	if r.Action == audit.OrderErase {
		o.Unchecked = Unchecked(s.Asked, s.Checked(), o.Outstanding)
	}
	return o
}

// Done is the number of nodes that have confirmed the order as done.
func (o Order) Done() int { return len(o.Nodes) - len(o.Outstanding) }

// What says what was ordered, and why.
func (o Order) What() string {
	text := "erase a customer"
	if o.Repeats > 0 {
		text = fmt.Sprintf("erase the customer of order %d again", o.Repeats)
	}
	if o.Model != "" {
		text = fmt.Sprintf("recall release %d of %s", o.Version, o.Model)
	}
	if o.Reason != "" {
		text += ": " + o.Reason
	}
	return format.OneLine(text)
}

// String names the node, and says why it is outstanding.
func (n Outstanding) String() string {
	why := map[string]string{
		"":                     "no answer yet",
		audit.OutcomeCancelled: "refused by its owner",
		audit.OutcomePartial:   "partial: " + gapsText(n.Gaps),
		audit.OutcomeLost:      "restored from a backup; use privacy erase --again",
		audit.OutcomeInherited: "it has a named node's rows; use privacy erase --again",
	}[n.Outcome]
	if n.Revoked && n.Outcome == "" {
		why = "no longer a member"
	}
	return fmt.Sprintf("%s (%s)", n.Node, why)
}
