package orders

import (
	"context"
	"encoding/json"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Inherit adopts the saved orders of the node that has moved here. Its final snapshot reflects
// every erasure that it confirmed, so this node signs the same outcomes in its own name. Recalls
// stay in force, but a node does not confirm those from before its enrolment.
func (f *Follower) Inherit() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.verified.entries {
		if e.Recall != nil {
			e.Answer = nil
		} else if e.Answer != nil {
			e.Answer.Node = f.Node
			e.Answer.Sign(e.Digest, f.Key)
		}
		e.Sent = false
	}
	return f.verified.save()
}

// Receipts encodes the erasure orders that the node has completed, for a backup.
func (f *Follower) Receipts() []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	done := slices.DeleteFunc(slices.Clone(f.verified.entries), func(e *entry) bool {
		return e.Recall != nil || e.Answer == nil || e.Answer.Outcome != audit.OutcomeDone
	})
	if len(done) == 0 {
		return nil
	}
	b, _ := json.Marshal(done) // cannot fail
	return b
}

// AskInherited asks the coordinators whose rows and orders this node has inherited.
func (f *Follower) AskInherited(ctx context.Context) (reply *choirv1.SyncOrdersReply, err error) {
	f.mu.Lock()
	req := &choirv1.SyncOrdersRequest{Known: f.known()}
	f.mu.Unlock()
	err = f.Sync(ctx, req, func(r *choirv1.SyncOrdersReply) error {
		reply = r
		return nil
	})
	return reply, err
}

// Adopt confirms those inherited orders for which a restored backup has receipts: the backup lacks
// their rows, and has their tombstones. It returns the orders that an officer must repeat. The
// numbers need not be trusted, because only a receipt leads to a signature.
func (f *Follower) Adopt(inherited []uint64, receipts []byte) (open []uint64, err error) {
	var backup verifiedOrders
	_ = json.Unmarshal(receipts, &backup.entries) // without receipts, all orders stay open
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, number := range inherited {
		at, known := f.verified.search(number)
		switch e := backup.find(number); {
		case known:
			f.verified.entries[at].Sent = false // the log still lacks its confirmation
		case e == nil:
			open = append(open, number)
		default:
			e.Answer.Node, e.Sent = f.Node, false
			e.Answer.Sign(e.Digest, f.Key)
			f.verified.entries = slices.Insert(f.verified.entries, at, e)
		}
	}
	if len(open) < len(inherited) {
		err = f.verified.save()
		f.signal()
	}
	return open, err
}
