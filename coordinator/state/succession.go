package state

import (
	"fmt"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// CheckSuccession returns an error if a node cannot become the successor of another node. A
// successor takes over the old node's record of privacy spending. The first result is true if the
// audit log already records this succession.
func (s *State) CheckSuccession(r *audit.Succeeded) (known bool, err error) {
	err = r.Check(s.Cluster, s.Ledger,
		func(node string) ([]byte, bool) { return s.Nodes[node].Key, s.Nodes[node].Revoked })
	if err != nil {
		return false, fmt.Errorf("%w: node %.64s cannot be the successor of %.64s: %w",
			ErrState, r.Node, r.From, err)
	}
	return slices.Contains(s.Ledger.Successions, r.Succession), nil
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
	if old := t.Nodes[r.From]; r.Basis == audit.BasisFinal && !old.Revoked {
		t.putRevoked(r.From, old)
	}
	t.Orders = t.Orders.Inherited(r.Succession)
	t.recordDate(c.TimeMs)
	t.record(r)
	return nil
}
