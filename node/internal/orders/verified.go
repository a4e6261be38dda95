// Package orders takes recalls and erasures from the coordinators to a node, and its signed
// confirmations back.
//
// A node obeys an order only if the root certified its signer in the right role, and a majority of
// the coordinators signed a log that has it. That log's rules refuse revoked persons. So one
// coordinator can hold an order back, and the node then shows as outstanding, but it can make
// neither an order nor a confirmation.
//
// What an order means is up to the handlers in Follower.Handlers.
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

// File is the name of the verified orders in the node's directory. A new token keeps it.
const File = "orders"

// entry is a verified order.
type entry struct {
	Number uint64
	Digest [32]byte
	Recall *audit.Order `json:",omitempty"` // a recall holds for ever
	Taken  bool         // its handler has succeeded
	// the node's last answer; nil until it has one
	Answer *audit.Confirmation `json:",omitempty"`
	Gaps   string              `json:",omitempty"` // for Answer, once the coordinators can read them
	Sent   bool                // a coordinator has taken that answer

	sentAt time.Time
}

// verifiedOrders is the orders that a node has verified, ascending.
type verifiedOrders struct {
	file    sealedfile.Mirrored
	lost    error // neither copy of the file is sound, and entries may not be all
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
	if b.lost != nil { // some of the orders must not pass for all at the next start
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

// find returns nil for an order that the node does not know.
func (b *verifiedOrders) find(number uint64) *entry {
	if i, ok := b.search(number); ok {
		return b.entries[i]
	}
	return nil
}

// add returns the entry of an order, which may be there already.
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
