package auditreport

import (
	"maps"
	"slices"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// Node summarises a node's privacy loss from the creation of the federation to the last day that
// the report covers.
type Node struct {
	Name string `json:"name"`
	// Epsilon is the privacy budget that the node has spent in all private jobs. Spending is
	// tracked separately for each day on which rows arrived, and Epsilon is the total for the day
	// with the highest spending.
	Epsilon float64 `json:"epsilon"`
	// Unprotected lists the jobs without differential privacy that invited the node. Epsilon does
	// not cover them.
	Unprotected []string `json:"unprotected_jobs"`
	// Queries is the number of queries that the node answered exactly, without differential
	// privacy. These answers are not counted in Epsilon. A node answers queries only if its owner
	// has opted in.
	Queries int `json:"query_answers"`

	// Privacy loss (epsilon) is tracked separately for each day on which rows arrived. Periods
	// gives the epsilon of specific days. Base is the epsilon of all other days.
	Base    float64            `json:"epsilon_of_new_rows"`
	Periods []oversight.Period `json:"periods"`
	// Units lists what the node's private jobs protect (their privacy units), such as a row.
	Units []string `json:"units"`

	departed bool // true if the node was revoked, retired or withdrawn
}

// readMembership processes the log records in which a node enrols, is revoked, withdraws, or takes
// over another node's rows (a succession).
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
		// The successor now holds the old node's rows. It therefore inherits the old node's list of
		// jobs that read those rows without differential privacy.
		for _, job := range from.Unprotected {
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

// addNodes adds each node to the report, with the privacy budget that it has spent according to the
// log records read so far.
func (r *builder) addNodes() {
	if r.OutsideRounds.devices {
		r.Unit += " " + oversight.DeviceTotalsNote
	}
	for _, s := range r.ledger.Spending(slices.Sorted(maps.Keys(r.nodes)), r.Delta) {
		n := *r.nodes[s.Node]
		n.Epsilon, n.Base, n.Periods = s.Epsilon, s.Base, oversight.Periods(s.Periods)
		r.Nodes = append(r.Nodes, n)
	}
}

// addOrders adds the erasure and recall orders that were awaiting confirmation at some time in the
// reporting period. Each order is shown with its status at the end of that period.
func (r *builder) addOrders(records []audit.Record) {
	moves, orders := audit.MovesOf(records)
	r.Moves = moves
	next := oversight.FollowUpsOf(orders, r.ledger.Successions)
	for _, s := range orders {
		last := max(s.Order.TimeMS, s.ClosedMS)
		for _, answer := range s.Answers {
			last = max(last, answer.TimeMS)
		}
		o := oversight.OrderOf(s, func(node string) bool { return r.node(node).departed }, next)
		switch {
		case len(o.Outstanding) == 0 && dayOf(last) < r.From && int(s.Leaf) < r.firstInPeriod:
		case s.Order.Action == audit.OrderRecall:
			r.Recalls = append(r.Recalls, o)
		case s.Order.Erases():
			r.Erasures = append(r.Erasures, o)
		}
	}
}
