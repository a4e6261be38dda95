package state

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// orderSkew is how far the signer's clock may be from the proposer's. Certificates are judged at
// the order's time, so it must not be freely chosen.
const orderSkew = time.Hour

// NextOrder is the number that the next order must have.
func (s *State) NextOrder() uint64 { return s.Orders.Next(s.Restored.number()) }

// NodeKey returns the public key of a node, revoked or not. It is nil if the node never enrolled.
func (s *State) NodeKey(name string) []byte { return s.Nodes[name].Key }

// OrderSecrets returns the blobs that orders still need: some member has not answered.
func (s *State) OrderSecrets() (ids []Digest) {
	for _, o := range s.Orders {
		waits := func(node string) bool {
			return o.Answers[node].Outcome == "" && !s.Nodes[node].Revoked
		}
		if id := Digest(o.Order.Secret); !id.IsZero() && slices.ContainsFunc(o.Asked, waits) {
			ids = append(ids, id)
		}
	}
	return ids
}

// giveOrder applies a person's signed order.
func (t *transition) giveOrder(c *choirv1.GiveOrder) error {
	record, err := audit.Decode(c.Record)
	o, ok := record.(*audit.Order)
	if err != nil || !ok {
		return fmt.Errorf("%w: no record of an order", ErrFormat)
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	if skew := orderSkew.Milliseconds(); o.TimeMS < c.TimeMs-skew || o.TimeMS > c.TimeMs+skew {
		return errors.New("order refused: your clock and the coordinator's differ by over an hour")
	}
	root, err := x509.ParseCertificate(t.Root)
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	members := audit.Members{Root: root, NodeKey: t.NodeKey,
		Revoked: func(certificate string) bool { return t.Revoked[certificate] },
		Officer: func(key [32]byte) bool { return t.CountsOfficer(key[:]) }}
	recalls := o.Action == audit.OrderRecall
	if err = o.Check(members, t.NextOrder()); err == nil && recalls {
		err = t.checkRecall(o)
	} else if err == nil {
		err = t.Orders.CheckRepeat(o)
	}
	if err != nil {
		return fmt.Errorf("order refused: %w", err)
	}
	t.recordDate(c.TimeMs)
	t.record(o)
	t.Orders = t.Orders.With(o, t.Log.Size()-1, t.NodeNames())
	if recalls {
		return t.recall(o, cmp.Or(c.Oldest, protocol.Orders.Version()))
	}
	return nil
}

// SiftConfirmations is Orders.Sift under the protocol in force.
func (s *State) SiftConfirmations(batch []audit.Confirmation) ([]audit.Confirmation, error) {
	var early error
	batch = slices.DeleteFunc(slices.Clone(batch), func(c audit.Confirmation) bool {
		if c.Gaps == "" || protocol.ConfirmationGaps.In(s.Speaks()) {
			return false
		}
		early = fmt.Errorf("confirmation of order %d by node %.64q: its gaps need protocol 4", c.Order,
			c.Node)
		return true
	})
	fresh, refused := s.Orders.Sift(batch, s.NodeKey)
	return fresh, cmp.Or(early, refused)
}

// confirmOrders records the confirmations of a batch that are genuine and new. Several coordinators
// may have got the same one.
func (t *transition) confirmOrders(c *choirv1.ConfirmOrders) error {
	record, err := audit.Decode(c.Record)
	batch, ok := record.(*audit.OrdersConfirmed)
	if err != nil || !ok || len(batch.Confirmations) == 0 {
		return fmt.Errorf("%w: no record of confirmations", ErrFormat)
	}
	fresh, refused := t.SiftConfirmations(batch.Confirmations)
	if len(fresh) == 0 {
		return refused
	}
	batch.Confirmations = fresh
	t.Orders = t.Orders.Confirmed(batch)
	t.recordDate(c.TimeMs)
	t.record(batch)
	return nil
}

// checkOrders refuses orders in a snapshot that Apply could not have made.
func (s *State) checkOrders() error {
	for i, o := range s.Orders {
		if o.Order == nil || o.Leaf >= s.Log.Size() ||
			i > 0 && s.Orders[i-1].Order.Number >= o.Order.Number {
			return fmt.Errorf("the order in place %d is missing or out of place", i)
		}
	}
	return nil
}
