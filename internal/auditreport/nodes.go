package auditreport

import (
	"maps"
	"slices"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// Node summarises a node's privacy loss from the creation of the federation to the end of the
// period.
type Node struct {
	Name string `json:"name"`
	// Epsilon is the budget spent in all private jobs. It is tracked separately for the rows that
	// arrived on each day, and this is the highest of those totals.
	Epsilon float64 `json:"epsilon"`
	// Unprotected lists the jobs without differential privacy that invited the node. Epsilon does
	// not cover them.
	Unprotected []string `json:"unprotected_jobs"`
	// Queries is the number of exact queries that the node responded to. Epsilon does not cover
	// them. A query invites every node, but a node responds only if its owner has opted in.
	Queries int `json:"query_answers"`

	// Base is the epsilon of rows that arrived on days that Periods does not list.
	Base    float64            `json:"epsilon_of_new_rows"`
	Periods []oversight.Period `json:"periods"`
	Units   []string           `json:"units"` // privacy units that the node's private jobs protect

	departed bool // true if the node was revoked, retired or withdrawn
}

// readMembership tracks enrolments, revocations, withdrawals and successions of nodes.
func (r *builder) readMembership(record audit.Record) {
	switch x := record.(type) {
	case *audit.Enrolled:
		r.node(x.Node)
	case *audit.NodeRevoked:
		r.node(x.Node).departed = true
	case *audit.Withdrawn:
		r.node(x.Node).departed = true
		r.addIfInPeriod(&r.Withdrawals, "node %s left the federation with a signed withdrawal", x.Node)
	case *audit.Succeeded:
		successor, from := r.node(x.Node), r.node(x.From)
		from.departed = from.departed || x.Basis == audit.BasisFinal
		successor.Queries += from.Queries
		for _, job := range from.Unprotected { // the successor holds the rows that these jobs read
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

// addNodes adds each node to the report, with the budget that it had spent as of the last record
// read.
func (r *builder) addNodes() {
	for _, s := range r.ledger.Spending(slices.Sorted(maps.Keys(r.nodes)), r.Delta) {
		n := *r.nodes[s.Node]
		n.Epsilon, n.Base, n.Periods = s.Epsilon, s.Base, oversight.Periods(s.Periods)
		r.Nodes = append(r.Nodes, n)
	}
}

// addOrders adds the erasure and recall orders that were open at some time in the period, with
// their status at the end of the period.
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
