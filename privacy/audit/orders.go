package audit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/privacy/seal"
)

// Orders are a log's orders with the answers of nodes, oldest first. The agreed state and the
// verifier share them. They are immutable: With and Confirmed return changed copies.
type Orders []OrderState

// OrderState is an order and what became of it.
type OrderState struct {
	Order *Order
	Leaf  uint64 // index of its record
	// the nodes that are to confirm it, sorted. For a recall these are all that had enrolled.
	Asked   []string
	Answers map[string]Answer `json:",omitempty"` // the last one of each node
}

// Answer is what a node has confirmed.
type Answer struct {
	Outcome string
	TimeMS  int64 // by the node's clock
	Count   int   // of the node's answers to this order
	// the number of an order that repeats this one, and that the node has confirmed as done; or 0
	Redone uint64 `json:",omitempty"`
	Gaps   string `json:",omitempty"` // as in Confirmation
	// the node has confirmed a repetition with NoGaps
	Rechecked bool `json:",omitempty"`
}

// maxAnswers bounds how often a node may change its answer, and so what it can add to the log.
const maxAnswers = 16

// OrdersOf returns the orders in the records of a verified log.
func OrdersOf(records []Record) (all Orders) {
	nodes := map[string]bool{}
	for i, record := range records {
		switch r := record.(type) {
		case *Enrolled:
			nodes[r.Node] = true
		case *Order:
			all = all.With(r, uint64(i), slices.Sorted(maps.Keys(nodes)))
		case *Succeeded:
			all = all.Inherited(r.Succession)
		case *OrdersConfirmed:
			all = all.Confirmed(r)
		}
	}
	return all
}

// Outstanding returns the nodes that have confirmed neither the order nor a repetition as done,
// sorted. Some of them may be revoked.
func (o OrderState) Outstanding() []string {
	return slices.DeleteFunc(slices.Clone(o.Asked), func(node string) bool {
		return o.Answers[node].Outcome == OutcomeDone || o.Answers[node].Redone > 0
	})
}

// Checked returns the nodes that have done an erasure and found no gap, sorted. Others that are not
// outstanding have answered under the rules before protocol 4.
func (o OrderState) Checked() []string {
	return slices.DeleteFunc(slices.Clone(o.Asked), func(node string) bool {
		return o.Answers[node].Gaps != NoGaps && !o.Answers[node].Rechecked
	})
}

// Asks reports whether a node is to confirm the order.
func (o OrderState) Asks(node string) bool {
	_, ok := slices.BinarySearch(o.Asked, node)
	return ok
}

// Next is the number that the next order must have, given the last restore.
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

// CheckRepeat refuses an order that repeats anything but a first erasure, or names a node which
// that erasure does not ask.
func (all Orders) CheckRepeat(r *Order) error {
	if r.Repeats == 0 {
		return nil
	}
	i, ok := all.find(r.Repeats)
	if !ok || all[i].Order.Action != OrderErase || all[i].Order.Repeats > 0 {
		return fmt.Errorf("it repeats order %d, which is not a customer's first erasure", r.Repeats)
	}
	for _, node := range r.Nodes {
		if !all[i].Asks(node) {
			return fmt.Errorf("order %d is not for node %.64q; give it an order of its own", r.Repeats,
				node)
		}
	}
	return nil
}

// With adds a checked order. enrolled are the names of all nodes, sorted.
func (all Orders) With(r *Order, leaf uint64, enrolled []string) Orders {
	o := OrderState{Order: r, Leaf: leaf, Asked: r.Nodes}
	if r.Action == OrderRecall {
		o.Asked = enrolled
	}
	return append(slices.Clip(all), o)
}

// Sift returns the confirmations that may enter the log together, and why the first of the others
// may not.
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
			err = errors.New("the batch has one already")
		}
		if err == nil {
			seen[answer{c.Node, c.Order}], fresh = true, append(fresh, c)
		} else if refused == nil {
			refused = fmt.Errorf("confirmation of order %d by node %.64q: %w", c.Order, c.Node, err)
		}
	}
	return fresh, refused
}

// check refuses a confirmation that is forged or says nothing new. digests is a cache.
func (all Orders) check(c Confirmation, key []byte, digests map[uint64][32]byte) error {
	i, ok := all.find(c.Order)
	if !ok || !all[i].Asks(c.Node) {
		return errors.New("the node has no such order")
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
		return errors.New("it does not follow the node's last answer")
	case !seal.Verify(key, domainConfirmation, c.message(digests[c.Order]), c.Signature):
		return seal.ErrSignature
	}
	return nil
}

// Confirmed adds a batch that has passed Sift. A node that has done a repeated erasure has done the
// earlier orders for that customer, too.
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
		set(i, c.Node, Answer{c.Outcome, c.TimeMS, last.Count + 1, last.Redone, c.Gaps, last.Rechecked})
		if first == 0 || c.Outcome != OutcomeDone {
			continue
		}
		for k, o := range all[:i] {
			a := o.Answers[c.Node]
			if cmp.Or(o.Order.Repeats, o.Order.Number) == first && o.Asks(c.Node) {
				a.Redone, a.Rechecked = c.Order, a.Rechecked || c.Gaps == NoGaps
				set(k, c.Node, a)
			}
		}
	}
	return all
}

// OutcomeInherited is no answer of a node. It stands for a node that has restored the rows of one
// that an erasure named. The log cannot tell whether that backup is older than the erasure.
const OutcomeInherited = "inherited"

// Inherited makes a successor outstanding for the erasures of the node whose rows it has restored.
func (all Orders) Inherited(s Succession) Orders {
	all = slices.Clone(all)
	for i, o := range all {
		at, asked := slices.BinarySearch(o.Asked, s.Node)
		if o.Order.Action != OrderErase || asked || !o.Asks(s.From) {
			continue
		}
		answers := map[string]Answer{s.Node: {Outcome: OutcomeInherited}}
		maps.Copy(answers, o.Answers)
		all[i].Asked, all[i].Answers = slices.Insert(slices.Clone(o.Asked), at, s.Node), answers
	}
	return all
}
