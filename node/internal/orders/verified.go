// Package orders fetches recall orders and erasure orders from the coordinators, executes them on a
// node, and returns the node's signed confirmations. Follower is the entry point, and the handlers
// in Follower.Handlers define what each kind of order does.
//
// A node executes an order only if two conditions hold. The signer must have a certificate for the
// required role from the federation's root. The order must also be in an audit log that a majority
// of the coordinators signed. That log accepts no orders from people whose credentials are revoked.
//
// A single coordinator therefore cannot forge an order or a confirmation. It can withhold an order
// from a node, but the node is then listed as not having confirmed the order.
package orders

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// File is the name of the file in the node's directory that holds the verified orders. The file is
// kept when the node enrols with a new token.
const File = "orders"

// entry records a verified erasure or recall order, and the node's progress in executing and
// confirming it.
type entry struct {
	Number uint64
	Digest [32]byte
	// Recall is the complete order if it is a recall order, and otherwise nil. The node keeps it so
	// that it can reject the recalled release permanently.
	Recall *audit.Order `json:",omitempty"`
	Taken  bool         // true once the order's handler has succeeded
	// Answer is the node's latest confirmation, or nil if there is none yet.
	Answer *audit.Confirmation `json:",omitempty"`
	// Gaps lists the reasons why an erasure may be incomplete.
	Gaps string `json:",omitempty"`
	Sent bool   // true once a coordinator has accepted the confirmation in Answer
	// Skipped is the value of audit.Confirmation.Skipped.
	Skipped string `json:",omitempty"`

	sentAt time.Time
}

// verifiedOrders holds the orders that a node has verified, sorted by number.
type verifiedOrders struct {
	file sealedfile.Mirrored
	// lost is non-nil if both copies of the file that stores the orders are unusable. The list of
	// orders may then be incomplete.
	lost    error
	entries []*entry
}

func openVerified(dir string, box *seal.Box) (verifiedOrders, error) {
	b := verifiedOrders{file: sealedfile.MirroredIn(dir, File, box)}
	err := b.file.ReadJSON(&b.entries)
	if errors.Is(err, sealedfile.ErrLost) {
		b.lost = err
	} else if err != nil {
		return b, fmt.Errorf("read orders: %w", err)
	}
	return b, nil
}

func (b *verifiedOrders) save() error {
	// The file was lost and the orders have not all been fetched again. Do not write the incomplete
	// list, because it would look complete after a restart.
	if b.lost != nil {
		return nil
	}
	if err := b.file.WriteJSON(b.entries); err != nil {
		return fmt.Errorf("save orders: %w", err)
	}
	return nil
}

func (b *verifiedOrders) search(number uint64) (int, bool) {
	return slices.BinarySearchFunc(b.entries, number,
		func(e *entry, n uint64) int { return cmp.Compare(e.Number, n) })
}

// find returns the entry of an order, or nil if the order is unknown.
func (b *verifiedOrders) find(number uint64) *entry {
	if i, ok := b.search(number); ok {
		return b.entries[i]
	}
	return nil
}

// add returns the entry of an order, creating it if necessary.
func (b *verifiedOrders) add(o *audit.Order) *entry {
	i, ok := b.search(o.Number)
	if !ok {
		e := &entry{Number: o.Number, Digest: o.Digest()}
		if o.Action == audit.OrderRecall {
			e.Recall = o
		}
		b.entries = slices.Insert(b.entries, i, e)
	}
	return b.entries[i]
}
