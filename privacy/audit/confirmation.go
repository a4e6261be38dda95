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

// Outcomes that a node can report for an erasure or recall order. Only OutcomeDone means that the
// node has completed the order.
const (
	OutcomeDone      = "done"
	OutcomeCancelled = "cancelled" // the node owner cancelled the order
	// OutcomePartial means that the node may have missed some of the customer's rows.
	// Confirmation.Gaps lists the reasons.
	OutcomePartial = "partial"
	// OutcomeLost means that the node could not obtain the id of the customer to erase. For
	// example, the node was restored from an older copy after the coordinators had deleted the id.
	OutcomeLost = "lost"
)

var outcomes = []string{OutcomeDone, OutcomeCancelled, OutcomePartial, OutcomeLost}

// Erasure gaps are the reasons why a node may be unable to erase all of a customer's rows. A node
// has the same gaps whichever customer it erases. Rows that never had a customer are not searched,
// and are no gap.
const (
	NoGaps = "none" // NoGaps means that the node checked for all of the problems below and found none.

	// GapColumn means that a table has no column that identifies each row's customer.
	GapColumn = "column"
	// GapCollisions means that the column of customer ids is hashed into so few values that
	// different customers get the same value.
	GapCollisions = "collisions"
	// GapRows means that some rows were stored before their table had that column. Nodes of earlier
	// versions also report it for guests' rows.
	GapRows = "rows"
	// GapPredictions means that some stored predictions have no customer id. Only nodes of earlier
	// versions report it.
	GapPredictions = "predictions"
	// GapTrainer means that an external trainer may read data of its own, outside the node's
	// tables.
	GapTrainer = "trainer"
	GapDamage  = "damage" // some rows cannot be read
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
	// The `Gaps` field lists the reasons why an erasure may have missed rows, such as GapDamage. It
	// is set only for erasures, and has one of three forms:
	//
	//   - NoGaps, if the outcome is OutcomeDone.
	//   - A comma-separated list of reasons, if the outcome is OutcomePartial.
	//   - Empty, which is the form used before protocol version 4. An empty value does not rule out
	//     gaps: the node may have checked only that its tables have a column of customer ids.
	Gaps string
	// Skipped names the tables that an erasure skipped because their owner declared that they describe
	// no customers. It is one line of text, and requires Gaps and protocol version 6.
	Skipped string
}

// checkOutcome rejects a confirmation whose outcome is unknown or contradicts its Gaps field. It
// also rejects a Gaps field in the confirmation of a recall order.
func (c *Confirmation) checkOutcome(o *Order) error {
	named := strings.Split(c.Gaps, ",")
	known := slices.DeleteFunc(Gaps(), func(gap string) bool { return !slices.Contains(named, gap) })
	fit := c.Outcome == OutcomeDone && c.Gaps == NoGaps ||
		c.Outcome == OutcomePartial && slices.Equal(named, known)
	if !slices.Contains(outcomes, c.Outcome) || c.Gaps != "" && (!fit || !o.Erases()) {
		return fmt.Errorf("unknown outcome %.32q", c.outcomeText())
	}
	return c.checkSkipped()
}

// outcomeText joins the Outcome and Gaps fields into the string that is encoded and signed, such as
// "done", "done:none" or "partial:rows,damage". Skipped tables follow, as in "done:none:sales".
func (c *Confirmation) outcomeText() string {
	if c.Gaps == "" && c.Skipped == "" {
		return c.Outcome
	}
	return c.Outcome + ":" + c.Gaps + c.skippedSuffix()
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
	// This method is used both to encode and to decode. If `word` has changed, it has just been
	// decoded, and must be split into the Outcome and Gaps fields.
	if word != c.outcomeText() {
		c.Outcome, c.Gaps = word, ""
		if outcome, gaps, _ := strings.Cut(word, ":"); gaps != "" {
			c.Outcome, c.Gaps = outcome, gaps
			c.splitSkipped()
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

// Sign signs the confirmation with the node's key. `order` is the digest of the erasure or recall
// order that is being confirmed.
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

// Kind returns kindOrdersConfirmed.
func (*OrdersConfirmed) Kind() Kind { return kindOrdersConfirmed }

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
