package audit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/seal"
)

// Orders lists a log's erasure and recall orders with the nodes' confirmations, oldest first. Both
// the coordinators' replicated state and the verifier use it. It is immutable: With and Confirmed
// return modified copies.
type Orders []OrderState

// OrderState is an order together with the confirmations received for it.
type OrderState struct {
	Order *Order
	Leaf  uint64 // index of the order's record in the log
	// Asked lists, in sorted order, the nodes that must confirm the order. For a recall, these are
	// all nodes that had enrolled when the order was issued. Devices carry out a recall without
	// confirming it, because many never return.
	Asked   []string
	Answers map[string]Answer `json:",omitempty"` // each node's latest confirmation
	// ClosedMS is the time at which an officer last closed one of the nodes as unverified.
	ClosedMS int64 `json:",omitempty"`
}

// Answer is a node's latest confirmation of an order.
type Answer struct {
	Outcome string
	TimeMS  int64 // according to the node's clock
	Count   int   // number of confirmations that the node has sent for this order
	// Redone is the number of a later erasure order for the same customer that the node has
	// completed. It is 0 if there is no such order.
	Redone uint64 `json:",omitempty"`
	// Gaps lists the reasons why the erasure may have missed rows; see Confirmation.Gaps.
	Gaps string `json:",omitempty"`
	// Rechecked is true if the node completed a later erasure order for the same customer, and then
	// reported no reason to suspect missed rows (NoGaps).
	Rechecked bool `json:",omitempty"`
	// Skipped names the tables that describe no customers; see Confirmation.Skipped.
	Skipped string `json:",omitempty"`
}

// maxAnswers is the maximum number of confirmations per node and order. It limits how much a node
// can add to the log.
const maxAnswers = 16

// OrdersOf returns the orders in the records of a verified log.
func OrdersOf(records []Record) (all Orders) {
	_, all = MovesOf(records)
	return all
}

// MovesOf returns the moves in the records of a verified log, and its orders.
func MovesOf(records []Record) (moves Moves, all Orders) {
	nodes, l := map[string]bool{}, Ledger{}
	for i, record := range records {
		switch r := record.(type) {
		case *Enrolled:
			nodes[r.Node] = true
		case *Order:
			all = all.With(r, uint64(i), slices.Sorted(maps.Keys(nodes)))
		case *Succeeded:
			all = l.InheritOrders(all, r.Succession)
			l.Successions = append(l.Successions, r.Succession)
		case *ProtocolAdopted:
			l.Protocol = r.Version
		case *OrdersConfirmed:
			all = all.Confirmed(r)
		}
		moves, all = moves.After(record, all)
	}
	return moves, all
}

// Outstanding returns, in sorted order, the nodes that have not yet completed the order. Completing
// a later erasure order for the same customer also completes this one. The result may include
// revoked nodes, and those that were closed as unverified.
func (o OrderState) Outstanding() []string {
	return slices.DeleteFunc(slices.Clone(o.Asked), func(node string) bool {
		return !o.isOutstanding(node)
	})
}

// Checked returns, in sorted order, the nodes that completed an erasure and reported no reason to
// suspect missed rows.
//
// Before protocol version 4, nodes confirmed erasures without fully checking for missed rows. A
// node with only such an old confirmation is listed neither here nor by OrderState.Outstanding.
func (o OrderState) Checked() []string {
	return slices.DeleteFunc(slices.Clone(o.Asked), func(node string) bool {
		return o.Answers[node].Gaps != NoGaps && !o.Answers[node].Rechecked
	})
}

// Asks reports whether a node must confirm the order.
func (o OrderState) Asks(node string) bool {
	_, ok := slices.BinarySearch(o.Asked, node)
	return ok
}

// Next returns the sequence number that the next erasure or recall order must have. `restore` is
// the number of the federation's last restore from backup.
func (all Orders) Next(restore uint64) uint64 {
	if len(all) == 0 {
		return NextDecision(0, restore)
	}
	return NextDecision(all[len(all)-1].Order.Number, restore)
}

func (all Orders) find(number uint64) (int, bool) {
	return slices.BinarySearchFunc(all, number,
		func(o OrderState, n uint64) int { return cmp.Compare(o.Order.Number, n) })
}

// CheckRepeat validates an erasure order r that repeats an earlier order for the same customer. The
// field r.Repeats must hold the number of that customer's first erasure order. Every node in
// r.Nodes must also be listed in that first order.
func (all Orders) CheckRepeat(r *Order) error {
	if r.Repeats == 0 {
		return nil
	}
	i, ok := all.find(r.Repeats)
	if !ok || all[i].Order.Action != OrderErase || all[i].Order.Repeats > 0 {
		return fmt.Errorf("order %d cannot be repeated; only the first erasure order for a customer "+
			"can be repeated", r.Repeats)
	}
	for _, node := range r.Nodes {
		if !all[i].Asks(node) {
			return fmt.Errorf("order %d does not include node %.64q; issue a separate order for that node",
				r.Repeats,
				node)
		}
	}
	return nil
}

// With returns a copy of the list with a validated order appended. `leaf` is the index of the
// order's record in the audit log. `enrolled` lists the names of all nodes, sorted.
func (all Orders) With(r *Order, leaf uint64, enrolled []string) Orders {
	o := OrderState{Order: r, Leaf: leaf, Asked: r.Nodes}
	if r.Action == OrderRecall {
		o.Asked = slices.DeleteFunc(slices.Clone(enrolled), device.IsName)
	} else if r.Action == OrderClose {
		o.Asked = nil
	}
	return append(slices.Clip(all), o)
}

// Sift filters a batch of confirmations before they are written to the log. It returns the valid
// ones, at most one for each node and order. If it rejects any, it also returns the error for the
// first rejected confirmation.
func (all Orders) Sift(
	batch []Confirmation, keyOf func(node string) []byte,
) (fresh []Confirmation, refused error) {
	type answer struct {
		node  string
		order uint64
	}
	seen, digests := map[answer]bool{}, map[uint64][32]byte{}
	for _, c := range batch {
		err := all.check(c, keyOf(c.Node), digests)
		if err == nil && seen[answer{c.Node, c.Order}] {
			err = errors.New("duplicate confirmation in the batch")
		}
		if err == nil {
			seen[answer{c.Node, c.Order}], fresh = true, append(fresh, c)
		} else if refused == nil {
			refused = fmt.Errorf("confirmation of order %d by node %.64q: %w", c.Order, c.Node, err)
		}
	}
	return fresh, refused
}

// check rejects a confirmation that is invalid, or that adds nothing to the node's previous
// confirmation of the same order. The map `digests` caches the digest of each order, keyed by order
// number.
func (all Orders) check(c Confirmation, key []byte, digests map[uint64][32]byte) error {
	i, ok := all.find(c.Order)
	if !ok || !all[i].Asks(c.Node) {
		return errors.New("the order does not exist or does not apply to the node")
	}
	if _, ok := digests[c.Order]; !ok {
		digests[c.Order] = all[i].Order.Digest()
	}
	if err := c.checkOutcome(all[i].Order); err != nil {
		return err
	}
	switch last := all[i].Answers[c.Node]; {
	case c.Outcome == last.Outcome && (c.Gaps == "" || c.Gaps == last.Gaps),
		c.TimeMS <= last.TimeMS || last.Count == maxAnswers:
		return errors.New("the confirmation was rejected for one of these reasons: it is unchanged; it " +
			"is not newer than the node's previous confirmation; or the node has sent too many " +
			"confirmations for this order")
	case !seal.Verify(key, domainConfirmation, c.message(digests[c.Order]), c.Signature):
		return seal.ErrSignature
	}
	return nil
}

// Confirmed returns a copy of the list of orders with a batch of confirmations applied. The batch
// must have passed Sift. If a node completes a repeated erasure order, the earlier orders for the
// same customer are also marked as completed on that node.
func (all Orders) Confirmed(r *OrdersConfirmed) Orders {
	all = slices.Clone(all)
	copied := map[int]bool{}
	set := func(i int, node string, a Answer) {
		if !copied[i] {
			answers := map[string]Answer{}
			maps.Copy(answers, all[i].Answers)
			all[i].Answers, copied[i] = answers, true
		}
		all[i].Answers[node] = a
	}
	for _, c := range r.Confirmations {
		i, ok := all.find(c.Order)
		if !ok {
			continue
		}
		last, first := all[i].Answers[c.Node], all[i].Order.Repeats
		set(i, c.Node, Answer{c.Outcome, c.TimeMS, last.Count + 1, last.Redone, c.Gaps, last.Rechecked,
			c.Skipped})
		if first == 0 || c.Outcome != OutcomeDone {
			continue
		}
		for k, o := range all[:i] {
			a := o.Answers[c.Node]
			if cmp.Or(o.Order.Repeats, o.Order.Number) == first && o.Asks(c.Node) {
				a.Redone, a.Rechecked = c.Order, a.Rechecked || c.Gaps == NoGaps
				a.Skipped = c.Skipped
				set(k, c.Node, a)
			}
		}
	}
	return all
}

// OutcomeInherited means that a node has inherited an erasure order. This happens when the node
// restores a backup of another node to which the order applied. The backup may predate the erasure,
// so the restoring node must also carry out the order. Nodes never send this outcome themselves.
const OutcomeInherited = "inherited"

// Inherited returns a copy of the list of orders after one node has restored another node's rows.
// In the copy, the restoring node must also carry out every erasure order that was issued for the
// original node.
func (all Orders) Inherited(s Succession) Orders {
	all = slices.Clone(all)
	for i, o := range all {
		if o.Order.Action == OrderErase && !o.Asks(s.Node) && o.Asks(s.From) {
			all[i] = o.withAnswer(s.Node, Answer{Outcome: OutcomeInherited})
		}
	}
	return all
}

// InheritOrders is like Orders.Inherited, but also covers the nodes that took over the rows after
// the backup was made.
func (l Ledger) InheritOrders(all Orders, s Succession) Orders {
	if protocol.LaterHolders.In(l.Protocol) {
		for _, holder := range l.Holders(s) {
			all = all.Inherited(Succession{Node: s.Node, From: holder})
		}
	}
	return all.Inherited(s)
}

// withAnswer returns a copy of o that asks the node, and has the given answer from it.
func (o OrderState) withAnswer(node string, a Answer) OrderState {
	if at, asked := slices.BinarySearch(o.Asked, node); !asked {
		o.Asked = slices.Insert(slices.Clone(o.Asked), at, node)
	}
	answers := map[string]Answer{}
	maps.Copy(answers, o.Answers)
	answers[node], o.Answers = a, answers
	return o
}

// isOutstanding reports whether the node must confirm the order, and has not completed it.
func (o OrderState) isOutstanding(node string) bool {
	return o.Asks(node) && o.Answers[node].Outcome != OutcomeDone && o.Answers[node].Redone == 0
}
