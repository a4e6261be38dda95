package audit

import (
	"fmt"
	"slices"
)

// Outcomes that the log gives to former members. Nodes never send them, and neither completes an
// order.
const (
	OutcomeMoved      = "moved"      // the node has not signed the destruction of its moved rows
	OutcomeUnverified = "unverified" // an officer has stopped waiting for the node; see OrderClose
)

// Move is the state of a machine whose rows another node has taken over.
type Move struct {
	Node string `json:"node"`
	// Successor holds the rows now, possibly after further moves. It is empty if the move began
	// before protocol version 6.
	Successor string `json:"successor"`
	// Outcome is OutcomeMoved, OutcomeUnverified, or OutcomeDone after a RowsDestroyed record.
	Outcome string `json:"outcome"`
}

// Moves lists a log's moves, oldest first. Like Orders, it is immutable, and both the replicated
// state and the verifier use it.
type Moves []Move

func (ms Moves) index(node string) int {
	return slices.IndexFunc(ms, func(m Move) bool { return m.Node == node })
}

func (ms Moves) of(node string) Move {
	if i := ms.index(node); i >= 0 {
		return ms[i]
	}
	return Move{}
}

// IsFinished reports whether a node has signed the destruction of its rows.
func (ms Moves) IsFinished(node string) bool { return ms.of(node).Outcome == OutcomeDone }

// CheckClose returns an error unless an officer may close the node as unverified.
func (ms Moves) CheckClose(all Orders, node string, isMember bool) error {
	if isMember {
		return fmt.Errorf("node %s is still a member and can confirm its orders; if it is lost, ask an "+
			"operator to run choir cluster revoke %[1]s", node)
	}
	open := slices.ContainsFunc(all, func(o OrderState) bool { return o.awaitsErasure(node) })
	if !open && ms.of(node).Outcome != OutcomeMoved {
		return fmt.Errorf("node %.64q has no open erasure order and no unfinished move", node)
	}
	return nil
}

func (o OrderState) awaitsErasure(node string) bool {
	return o.Order.Erases() && o.isOutstanding(node) && o.Answers[node].Outcome != OutcomeUnverified
}

// After returns the moves and orders after a validated record. If the record is an order, `all`
// must already end with it.
func (ms Moves) After(record Record, all Orders) (Moves, Orders) {
	switch r := record.(type) {
	case *Succeeded:
		if r.Basis != BasisUnspent {
			return ms.passedOn(r.From, r.Node), all
		}
	case *RowsMoved:
		ms, all = ms.with(r.Node, r.Successor), slices.Clone(all)
		for i, o := range all {
			all[i] = ms.addTo(o)
		}
	case *RowsDestroyed:
		return ms.with(r.Node, "").ended(r.Node, OutcomeDone), all.destroyed(r)
	case *Order:
		if r.Action == OrderClose {
			return ms.ended(r.Nodes[0], OutcomeUnverified), all.closed(r)
		}
		all = slices.Clone(all)
		all[len(all)-1] = ms.addTo(all[len(all)-1])
	}
	return ms, all
}

// with adds an unfinished move, unless the node has moved before.
func (ms Moves) with(node, successor string) Moves {
	if ms.index(node) >= 0 {
		return ms
	}
	return append(slices.Clip(ms), Move{node, successor, OutcomeMoved})
}

// passedOn makes `to` the successor of all machines that held the rows of `from`. If `from` had a
// successor already, that machine was lost with a copy of the rows.
func (ms Moves) passedOn(from, to string) Moves {
	if lost := ms.of(from).Successor; lost != "" && lost != to {
		ms, from = ms.with(lost, to), lost
	}
	ms = slices.Clone(ms)
	for i := range ms {
		if ms[i].Successor == from {
			ms[i].Successor = to
		}
	}
	return ms
}

func (ms Moves) ended(node, outcome string) Moves {
	if i := ms.index(node); i >= 0 && !ms.IsFinished(node) {
		ms = slices.Clone(ms)
		ms[i].Outcome = outcome
	}
	return ms
}

// addTo makes an erasure order wait for each unfinished move from or to one of its nodes. It
// completes a recall on the machines that have destroyed their models.
func (ms Moves) addTo(o OrderState) OrderState {
	for _, m := range ms {
		if o.Order.Action == OrderRecall && m.Outcome == OutcomeDone && o.isOutstanding(m.Node) {
			done := Answer{Outcome: OutcomeDone, TimeMS: o.Order.TimeMS, Count: maxAnswers}
			o = o.withAnswer(m.Node, done)
		}
		named := o.Order.Erases() && (o.Order.IsFor(m.Node) || o.Order.IsFor(m.Successor))
		if a := o.Answers[m.Node]; named && m.Outcome != OutcomeDone && a.Outcome == "" {
			a.Outcome = m.Outcome
			o = o.withAnswer(m.Node, a)
		}
	}
	return o
}

// destroyed answers the outstanding orders of a node that has destroyed its rows and models.
func (all Orders) destroyed(r *RowsDestroyed) Orders {
	all = slices.Clone(all)
	for i, o := range all {
		if !o.isOutstanding(r.Node) {
			continue
		}
		// The count keeps a delayed confirmation from reopening the order.
		a := Answer{Outcome: OutcomeDone, TimeMS: r.TimeMS, Count: maxAnswers}
		if o.Order.Erases() && r.TrainerData {
			a.Outcome, a.Gaps = OutcomePartial, GapTrainer
		} else if o.Order.Erases() {
			a.Gaps = NoGaps
		}
		all[i] = o.withAnswer(r.Node, a)
	}
	return all
}

// closed applies an OrderClose. A later confirmation from the node still counts.
func (all Orders) closed(r *Order) Orders {
	all = slices.Clone(all)
	for i, o := range all {
		if node := r.Nodes[0]; o.awaitsErasure(node) {
			a := o.Answers[node]
			a.Outcome, a.Gaps, o.ClosedMS = OutcomeUnverified, "", r.TimeMS
			all[i] = o.withAnswer(node, a)
		}
	}
	return all
}
