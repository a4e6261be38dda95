package state

import (
	"fmt"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// CheckSuccession says why a node cannot take over another's account. known is true if the log has
// that succession already.
func (s *State) CheckSuccession(r *audit.Succeeded) (known bool, err error) {
	err = r.Check(s.Cluster, s.Ledger,
		func(node string) ([]byte, bool) { return s.Nodes[node].Key, s.Nodes[node].Revoked })
	if err != nil {
		return false, fmt.Errorf("%w: node %.64s cannot succeed %.64s: %w", ErrState, r.Node, r.From, err)
	}
	return slices.Contains(s.Ledger.Successions, r.Succession), nil
}

// succeedNode passes a node's account to its successor. A final ledger also retires the old name.
func (t *transition) succeedNode(c *choirv1.SucceedNode) error {
	record, _ := audit.Decode(c.Record)
	r, ok := record.(*audit.Succeeded)
	if !ok {
		return fmt.Errorf("%w: not the record of a succession", ErrFormat)
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	if known, err := t.CheckSuccession(r); known || err != nil {
		return err
	}
	if old := t.Nodes[r.From]; r.Basis == audit.BasisFinal && !old.Revoked {
		old.Revoked = true
		t.Nodes = put(t.Nodes, r.From, old)
		t.Roster++
	}
	t.Orders = t.Orders.Inherited(r.Succession)
	t.recordDate(c.TimeMs)
	t.record(r)
	return nil
}
