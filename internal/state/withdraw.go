package state

import (
	"fmt"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Withdrawal decodes the record with which a node leaves the federation, and verifies the node's
// signature.
func (s *State) Withdrawal(b []byte) (*audit.Withdrawn, error) {
	record, err := audit.Decode(b)
	r, ok := record.(*audit.Withdrawn)
	if err != nil || !ok {
		return nil, fmt.Errorf("%w: the record is not a valid withdrawal", ErrFormat)
	}
	return r, r.Check(s.Cluster, s.Member(r.Node).Key)
}

// withdraw removes a node from the federation at the node's own request. The node is revoked, just
// as if an operator had revoked it.
func (t *transition) withdraw(c *choirv1.WithdrawNode) error {
	r, err := t.Withdrawal(c.Record)
	if err != nil {
		return err
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	n := t.Member(r.Node)
	if n.Withdrawn > 0 {
		return nil
	}
	t.recordDate(c.TimeMs)
	t.record(r)
	n.Withdrawn = t.Log.Size() - 1
	t.putRevoked(r.Node, n)
	return nil
}
