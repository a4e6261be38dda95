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

// Outcomes that a node can report for an order. The order remains outstanding on the node unless
// the outcome is OutcomeDone.
const (
	OutcomeDone      = "done"
	OutcomeCancelled = "cancelled" // the node owner cancelled the order
	OutcomePartial   = "partial"   // the node may have missed some rows; see Gaps
	OutcomeLost      = "lost"      // the coordinators no longer have the secret that the node needs
)

var outcomes = []string{OutcomeDone, OutcomeCancelled, OutcomePartial, OutcomeLost}

// Erasure gaps are the reasons why a node may be unable to erase all of a customer's rows. No gap
// depends on which customer is being erased.
const (
	NoGaps = "none" // the node checked for every gap and found none

	GapColumn = "column" // a table has no owner column
	// an owner column is hashed into so few values that row owners collide
	GapCollisions  = "collisions"
	GapRows        = "rows"        // some stored rows have no owner id
	GapPredictions = "predictions" // some stored predictions have no owner id
	GapTrainer     = "trainer"     // an external trainer may read its own data
	GapDamage      = "damage"      // some rows cannot be read
)

// Gaps returns all erasure gaps, in the order in which confirmations list them.
func Gaps() []string {
	return []string{GapColumn, GapCollisions, GapRows, GapPredictions, GapTrainer, GapDamage}
}

const domainConfirmation = "choir/confirmation/v1"

// Confirmation is a node's signed response to an erasure or recall order. It does not reveal what
// data the node held.
type Confirmation struct {
	Node      string
	Order     uint64 // order number; the signature also covers the order's digest
	Outcome   string
	TimeMS    int64 // according to the node's clock
	Signature []byte
	// Gaps is set for erasures from protocol version 4 on. It is NoGaps if the outcome is
	// OutcomeDone, and a comma-separated list of gaps if the outcome is OutcomePartial. If Gaps is
	// empty, the node may have checked only for GapColumn.
	Gaps string
}

// checkOutcome rejects an outcome that is unknown, or inconsistent with the gaps or the order.
func (c *Confirmation) checkOutcome(o *Order) error {
	named := strings.Split(c.Gaps, ",")
	known := slices.DeleteFunc(Gaps(), func(gap string) bool { return !slices.Contains(named, gap) })
	fit := c.Outcome == OutcomeDone && c.Gaps == NoGaps ||
		c.Outcome == OutcomePartial && slices.Equal(named, known)
	if !slices.Contains(outcomes, c.Outcome) || c.Gaps != "" && (!fit || o.Action != OrderErase) {
		return fmt.Errorf("unknown outcome %.32q", c.outcomeText())
	}
	return nil
}

// outcomeText returns the encoded form of the outcome and its gaps, such as "done", "done:none" or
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
	if word != c.outcomeText() { // the visitor changed the text, so it is decoding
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

// Sign signs the confirmation with the node's key. order is the digest of the order.
func (c *Confirmation) Sign(order [32]byte, key ed25519.PrivateKey) {
	c.Signature = seal.Sign(key, domainConfirmation, c.message(order))
}

// Encode returns the confirmation's canonical encoding.
func (c Confirmation) Encode() []byte { return encode(&c) }

// DecodeConfirmation decodes the output of Confirmation.Encode. It does not verify the signature.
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
		return errors.New("the batch of confirmations is empty")
	}
	_, refused := h.orders.Sift(r.Confirmations, h.members().NodeKey)
	if refused != nil {
		return fmt.Errorf("%v: %w", r.Kind(), refused)
	}
	h.orders = h.orders.Confirmed(r)
	return nil
}
