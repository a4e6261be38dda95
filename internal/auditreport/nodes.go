package auditreport

import (
	"maps"
	"slices"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// Node is what a node has given from the founding to the period's end.
type Node struct {
	Name        string   `json:"name"`
	Epsilon     float64  `json:"epsilon"`          // over all private jobs, of its most spent day
	Unprotected []string `json:"unprotected_jobs"` // that invited it; Epsilon does not cover them
	// number of its answers to exact queries, which Epsilon does not cover either. A query invites
	// every node, and only those answer whose owners have agreed.
	Queries int `json:"query_answers"`

	Base    float64            `json:"epsilon_of_new_rows"` // of all days outside Periods
	Periods []oversight.Period `json:"periods"`
	Units   []string           `json:"units"` // that its private jobs protect

	departed bool // revoked, retired or withdrawn
}

// readMembership follows who is a member.
func (r *builder) readMembership(record audit.Record) {
	switch x := record.(type) {
	case *audit.Enrolled:
		r.node(x.Node)
	case *audit.NodeRevoked:
		r.node(x.Node).departed = true
	case *audit.Withdrawn:
		r.node(x.Node).departed = true
		r.addIfInPeriod(&r.Withdrawals, "node %s withdrew, by its own signature", x.Node)
	case *audit.Succeeded:
		successor, from := r.node(x.Node), r.node(x.From)
		from.departed = from.departed || x.Basis == audit.BasisFinal
		successor.Queries += from.Queries
		for _, job := range from.Unprotected { // they have read the same rows
			successor.Unprotected = insertSorted(successor.Unprotected, job)
		}
		for _, unit := range from.Units {
			successor.Units = insertSorted(successor.Units, unit)
		}
		r.addIfInPeriod(&r.Successions, "%v", x.Succession)
	}
}

func (r *builder) node(name string) *Node {
	if r.nodes[name] == nil {
		r.nodes[name] = &Node{Name: name, Unprotected: []string{}, Units: []string{}}
	}
	return r.nodes[name]
}

// addNodes adds what each node has spent after the last record.
func (r *builder) addNodes() {
	for _, s := range r.ledger.Spending(slices.Sorted(maps.Keys(r.nodes)), r.Delta) {
		n := *r.nodes[s.Node]
		n.Epsilon, n.Base, n.Periods = s.Epsilon, s.Base, oversight.Periods(s.Periods)
		r.Nodes = append(r.Nodes, n)
	}
}

// addOrders adds the orders that were open at some time of the period, as of its end.
func (r *builder) addOrders(records []audit.Record) {
	for _, s := range audit.OrdersOf(records) {
		last := s.Order.TimeMS
		for _, answer := range s.Answers {
			last = max(last, answer.TimeMS)
		}
		o := oversight.OrderOf(s, func(node string) bool { return r.node(node).departed })
		switch {
		case len(o.Outstanding) == 0 && dayOf(last) < r.From && int(s.Leaf) < r.firstInPeriod:
		case s.Order.Action == audit.OrderRecall:
			r.Recalls = append(r.Recalls, o)
		default:
			r.Erasures = append(r.Erasures, o)
		}
	}
}
