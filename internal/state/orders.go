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

// orderSkew is the maximum difference between the timestamp of an erasure or recall order and the
// coordinator's clock. The signer's certificate is validated as of that timestamp. Without this
// limit, someone with an expired certificate could backdate an order.
const orderSkew = time.Hour

// NextOrder returns the sequence number that the next erasure or recall order must have.
func (s *State) NextOrder() uint64 { return s.Orders.Next(s.Restored.number()) }

// NodeKey returns the public key of a node, revoked or not. It is nil if the node is not enrolled.
func (s *State) NodeKey(name string) []byte { return s.Member(name).Key }

// OrderSecrets returns the blobs that unfinished erasure orders still need, so that they are not
// deleted. Each blob holds the id of the customer to erase, which is kept out of the log. An order
// is finished when every node that must confirm it has done so or has been revoked.
func (s *State) OrderSecrets() (ids []Digest) {
	for _, o := range s.Orders {
		waits := func(node string) bool {
			return o.Answers[node].Outcome == "" && !s.Member(node).Revoked
		}
		if id := Digest(o.Order.Secret); !id.IsZero() && slices.ContainsFunc(o.Asked, waits) {
			ids = append(ids, id)
		}
	}
	return ids
}

// orderNeeds returns the oldest protocol version that supports an order's action.
func orderNeeds(c *choirv1.GiveOrder) uint32 {
	if c == nil {
		return protocol.Oldest
	}
	record, _ := audit.Decode(c.Record) // giveOrder rejects a malformed record
	o, ok := record.(*audit.Order)
	return max(protocol.DeviceOrders.NeededIf(ok && o.Action == audit.OrderEraseDevice),
		protocol.UnverifiedErasures.NeededIf(ok && o.Action == audit.OrderClose))
}

// giveOrder applies an erasure or recall order that a person has signed.
func (t *transition) giveOrder(c *choirv1.GiveOrder) error {
	record, err := audit.Decode(c.Record)
	o, ok := record.(*audit.Order)
	if err != nil || !ok {
		return fmt.Errorf("%w: the record is not a valid erasure or recall order", ErrFormat)
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	if skew := orderSkew.Milliseconds(); o.TimeMS < c.TimeMs-skew || o.TimeMS > c.TimeMs+skew {
		return errors.New("order rejected: your clock differs from the coordinator's by more " +
			"than an hour")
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
	} else if err == nil && o.Action == audit.OrderClose {
		n := t.Member(o.Nodes[0])
		err = t.Moves.CheckClose(t.Orders, o.Nodes[0], n.Key != nil && !n.Revoked)
	} else if err == nil {
		err = t.Orders.CheckRepeat(o)
	}
	if err != nil {
		return fmt.Errorf("order rejected: %w", err)
	}
	t.recordDate(c.TimeMs)
	t.record(o)
	t.Moves, t.Orders = t.Moves.After(o, t.Orders.With(o, t.Log.Size()-1, t.NodeNames()))
	if recalls {
		return t.recall(o, cmp.Or(c.Oldest, protocol.Orders.Version()))
	}
	return nil
}

// SiftConfirmations returns the confirmations of erasure and recall orders that are valid and not
// yet recorded (see audit.Orders.Sift). It rejects any confirmation that needs a newer protocol
// version than the federation uses.
func (s *State) SiftConfirmations(batch []audit.Confirmation) ([]audit.Confirmation, error) {
	var early error
	batch = slices.DeleteFunc(slices.Clone(batch), func(c audit.Confirmation) bool {
		if c.Skipped != "" && !protocol.SkippedTables.In(s.Speaks()) {
			early = fmt.Errorf("confirmation of order %d: naming skipped tables requires protocol "+
				"version 6", c.Order)
			return true
		}
		if c.Gaps == "" || protocol.ConfirmationGaps.In(s.Speaks()) {
			return false
		}
		early = fmt.Errorf("confirmation of order %d by node %.64q: listing the gaps in a partial "+
			"erasure requires protocol version 4",
			c.Order,
			c.Node)
		return true
	})
	fresh, refused := s.Orders.Sift(batch, s.NodeKey)
	return fresh, cmp.Or(early, refused)
}

// confirmOrders records the nodes' confirmations of erasure and recall orders. It skips those that
// are invalid or already recorded. Duplicates are normal, because several coordinators may have
// received the same confirmation.
func (t *transition) confirmOrders(c *choirv1.ConfirmOrders) error {
	record, err := audit.Decode(c.Record)
	batch, ok := record.(*audit.OrdersConfirmed)
	if err != nil || !ok || len(batch.Confirmations) == 0 {
		return fmt.Errorf("%w: the record is not a valid, non-empty list of confirmations", ErrFormat)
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

// checkOrders validates the erasure and recall orders in a state that was read from a snapshot.
func (s *State) checkOrders() error {
	for i, o := range s.Orders {
		if o.Order == nil || o.Leaf >= s.Log.Size() ||
			i > 0 && s.Orders[i-1].Order.Number >= o.Order.Number {
			return fmt.Errorf("the erasure or recall order at index %d is missing or out of sequence", i)
		}
	}
	return nil
}
