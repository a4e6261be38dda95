package audit

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"
)

// Outcomes of an order on a node. With any but OutcomeDone the node stays outstanding.
const (
	OutcomeDone      = "done"
	OutcomeCancelled = "cancelled" // by the node's owner
	OutcomePartial   = "partial"   // rows may be out of the node's reach; see Gaps
	OutcomeLost      = "lost"      // the node cannot do it, because coordinators lack the secret
)

var outcomes = []string{OutcomeDone, OutcomeCancelled, OutcomePartial, OutcomeLost}

// Gaps of an erasure: why rows of the customer may be out of a node's reach. None depends on the
// customer.
const (
	NoGaps = "none" // the node has looked for all gaps

	GapColumn      = "column"      // a table has no owner column
	GapCollisions  = "collisions"  // an owner column is hashed to so few values that owners share them
	GapRows        = "rows"        // stored rows lack their owner
	GapPredictions = "predictions" // remembered predictions lack their owner
	GapTrainer     = "trainer"     // a trainer may read data of its own
	GapDamage      = "damage"      // some rows cannot be read
)

// Gaps returns all gaps, in the order in which answers list them.
func Gaps() []string {
	return []string{GapColumn, GapCollisions, GapRows, GapPredictions, GapTrainer, GapDamage}
}

const domainConfirmation = "choir/confirmation/v1"

// Confirmation is a node's signed answer to an order. It does not say what the node held.
type Confirmation struct {
	Node      string
	Order     uint64 // its number; the signature covers its digest, too
	Outcome   string
	TimeMS    int64 // by the node's clock
	Signature []byte
	// of an erasure, from protocol 4 on: NoGaps with OutcomeDone, or the gaps of OutcomePartial with
	// commas between them. If it is empty, the node may have looked only for GapColumn.
	Gaps string
}

// checkOutcome refuses an outcome that is unknown, or does not go with the gaps or the order.
func (c *Confirmation) checkOutcome(o *Order) error {
	named := strings.Split(c.Gaps, ",")
	known := slices.DeleteFunc(Gaps(), func(gap string) bool { return !slices.Contains(named, gap) })
	fit := c.Outcome == OutcomeDone && c.Gaps == NoGaps ||
		c.Outcome == OutcomePartial && slices.Equal(named, known)
	if !slices.Contains(outcomes, c.Outcome) || c.Gaps != "" && (!fit || o.Action != OrderErase) {
		return fmt.Errorf("outcome %.32q is not known", c.outcomeText())
	}
	return nil
}

// outcomeText is the outcome with its gaps, as it is encoded: "done", "done:none" or
// "partial:rows,damage".
func (c *Confirmation) outcomeText() string {
	if c.Gaps == "" {
		return c.Outcome
	}
	return c.Outcome + ":" + c.Gaps
}

func (c *Confirmation) visit(v visitor) {
	c.statement(v)
	v.bytes(&c.Signature)
}

func (c *Confirmation) statement(v visitor) {
	v.str(&c.Node)
	v.uint(&c.Order)
	word := c.outcomeText()
	v.str(&word)
	if word != c.outcomeText() { // it was read
		c.Outcome, c.Gaps = word, ""
		if outcome, gaps, _ := strings.Cut(word, ":"); gaps != "" {
			c.Outcome, c.Gaps = outcome, gaps
		}
	}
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
