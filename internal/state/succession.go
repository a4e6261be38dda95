package state

import (
	"fmt"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// CheckSuccession returns an error if a node cannot become the successor of another node. A
// successor takes over the old node's record of privacy spending. The first result is true if the
// audit log already records this succession.
func (s *State) CheckSuccession(r *audit.Succeeded) (known bool, err error) {
	if err := r.Check(s.Cluster, s.Ledger, s.keyOf); err != nil {
		return false, fmt.Errorf("%w: node %.64s cannot be the successor of %.64s: %w",
			ErrState, r.Node, r.From, err)
	}
	return slices.Contains(s.Ledger.Successions, r.Succession), nil
}

func (s *State) keyOf(node string) (key []byte, revoked bool) {
	return s.Nodes[node].Key, s.Nodes[node].Revoked
}

// succeedNode transfers a node's record of privacy spending to the node that replaces it. If the
// old node has signed a final statement of its spending, the old node is also revoked.
func (t *transition) succeedNode(c *choirv1.SucceedNode) error {
	record, _ := audit.Decode(c.Record)
	r, ok := record.(*audit.Succeeded)
	if !ok {
		return fmt.Errorf("%w: the record is not a valid succession", ErrFormat)
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	if known, err := t.CheckSuccession(r); known || err != nil {
		return err
	}
	t.recordDate(c.TimeMs)
	if len(t.Orders) > 0 && protocol.LaterHolders.In(t.Speaks()) {
		t.recordProtocol() // it tells verifiers which orders the successor inherits
	}
	t.replaceKey(r.Succession, c.Replacement)
	if old := t.Nodes[r.From]; r.Basis == audit.BasisFinal && !old.Revoked {
		t.putRevoked(r.From, old)
	}
	t.Moves, t.Orders = t.Moves.After(r, t.Ledger.InheritOrders(t.Orders, r.Succession))
	t.record(r)
	// A node that has withdrawn leaves no copy: it destroys its rows, or its successor enrols in the
	// same directory.
	leavesCopy := r.Basis != audit.BasisUnspent && t.Nodes[r.From].Withdrawn == 0
	if leavesCopy && protocol.MoveReceipts.In(t.Speaks()) {
		moved := &audit.RowsMoved{Node: r.From, Successor: r.Node}
		t.Moves, t.Orders = t.Moves.After(moved, t.Orders)
		t.record(moved)
	}
	return nil
}

// CheckDestruction decodes and verifies a moved node's statement that it has destroyed its rows.
func (s *State) CheckDestruction(b []byte) (*audit.RowsDestroyed, error) {
	record, err := audit.Decode(b)
	r, ok := record.(*audit.RowsDestroyed)
	if err != nil || !ok {
		return nil, fmt.Errorf("%w: the record is not a valid destruction of rows", ErrFormat)
	}
	return r, r.Check(s.Cluster, s.NodeKey(r.Node), s.Ledger)
}

// finishMove records the destruction of a moved node's rows, which answers its orders.
func (t *transition) finishMove(c *choirv1.FinishMove) error {
	r, err := t.CheckDestruction(c.Record)
	if err != nil || t.Moves.IsFinished(r.Node) {
		return err
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	t.Moves, t.Orders = t.Moves.After(r, t.Orders)
	t.recordDate(c.TimeMs)
	t.record(r)
	return nil
}
