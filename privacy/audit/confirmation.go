package audit

import (
	"crypto/ed25519"
	"errors"
	"fmt"

	"choir.example/internal/canon"
	"choir.example/privacy/seal"
)

// Outcomes of an order on a node. With any but OutcomeDone the node stays outstanding.
const (
	OutcomeDone      = "done"
	OutcomeCancelled = "cancelled" // by the node's owner
	OutcomePartial   = "partial"   // some of the node's tables do not say who owns a row
	OutcomeLost      = "lost"      // the node cannot do it, because coordinators lack the secret
)

var outcomes = []string{OutcomeDone, OutcomeCancelled, OutcomePartial, OutcomeLost}

const domainConfirmation = "choir/confirmation/v1"

// Confirmation is a node's signed answer to an order. It does not say what the node held.
type Confirmation struct {
	Node      string
	Order     uint64 // its number; the signature covers its digest, too
	Outcome   string
	TimeMS    int64 // by the node's clock
	Signature []byte
}

func (c *Confirmation) visit(v visitor) {
	c.statement(v)
	v.bytes(&c.Signature)
}

func (c *Confirmation) statement(v visitor) {
	v.str(&c.Node)
	v.uint(&c.Order)
	v.str(&c.Outcome)
	v.int(&c.TimeMS)
}

func (c *Confirmation) message(order [32]byte) []byte {
	var w canon.Writer
	w.Fixed(order[:])
	c.statement(&writer{&w})
	return w.Buf
}

// Sign signs the answer to the order with that digest.
func (c *Confirmation) Sign(order [32]byte, key ed25519.PrivateKey) {
	c.Signature = seal.Sign(key, domainConfirmation, c.message(order))
}

// Encode returns the confirmation's canonical encoding.
func (c Confirmation) Encode() []byte { return encode(&c) }

// DecodeConfirmation reads what Encode wrote. It verifies nothing.
func DecodeConfirmation(b []byte) (Confirmation, error) {
	var c Confirmation
	err := decode("confirmation", b, &c)
	return c, err
}

// OrdersConfirmed is a batch of confirmations, at most one for each node and order.
type OrdersConfirmed struct{ Confirmations []Confirmation }

// Kind returns KindOrdersConfirmed.
func (*OrdersConfirmed) Kind() Kind { return KindOrdersConfirmed }

func (r *OrdersConfirmed) visit(v visitor) {
	list(v, &r.Confirmations, func(c *Confirmation) { c.visit(v) })
}

func (h *history) confirmOrders(r *OrdersConfirmed) error {
	if len(r.Confirmations) == 0 {
		return errors.New("a batch without confirmations")
	}
	_, refused := h.orders.Sift(r.Confirmations, h.members().NodeKey)
	if refused != nil {
		return fmt.Errorf("%v: %w", r.Kind(), refused)
	}
	h.orders = h.orders.Confirmed(r)
	return nil
}
