// Package orders fetches recall orders and erasure orders from the coordinators, executes them on a
// node, and returns the node's signed confirmations. Follower is the entry point.
//
// A node executes an order only if the federation's root certified its signer in the required role,
// and a majority of the coordinators signed an audit log that contains it. The log accepts no
// orders from people whose credentials are revoked. A single coordinator can therefore withhold an
// order, in which case the node is listed as outstanding, but it cannot forge an order or a
// confirmation.
//
// The handlers in Follower.Handlers define what each kind of order does.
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

// entry is a verified order.
type entry struct {
	Number uint64
	Digest [32]byte
	Recall *audit.Order `json:",omitempty"` // kept because a recall is permanent
	Taken  bool         // the order's handler has succeeded
	// Answer is the node's latest confirmation, or nil if there is none yet.
	Answer *audit.Confirmation `json:",omitempty"`
	// Gaps lists the reasons why an erasure may be incomplete. It is added to Answer once the
	// coordinators' protocol version supports it.
	Gaps string `json:",omitempty"`
	Sent bool   // a coordinator has accepted Answer

	sentAt time.Time
}

// verifiedOrders holds the orders that a node has verified, sorted by number.
type verifiedOrders struct {
	file    sealedfile.Mirrored
	lost    error // set if neither copy of the file is intact; entries may then be incomplete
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
	if b.lost != nil { // if saved, the incomplete list would look complete after a restart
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
