package orders

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/audit"
)

// The audit log contains all erasure and recall orders. If a node loses its file of orders or its
// queue of pending erasures, it fetches the orders again. Until it has done so, Follower.Behind
// returns an error, and the node must not use any row or model that a missing order could forbid.

// Refetch finds erasure orders that the node has lost, so that Run fetches them again. Call it
// before Run.
//
// An order is lost if it was accepted but not yet confirmed, and is missing from the node's queue
// of pending erasures. The function `waits` reports whether an order is in that queue.
func (f *Follower) Refetch(waits func(number uint64) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.verified.entries {
		if e.Recall == nil && e.Answer == nil && !waits(e.Number) {
			e.Taken, f.behind = false, true
		}
	}
}

// Behind returns an error if the node has lost orders and has not fetched them again yet. Otherwise
// it returns nil.
func (f *Follower) Behind() *refusal.Error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.behind {
		return nil
	}
	if f.verified.lost == nil {
		return refusal.New("the node has lost its erasure orders, so it does not train until a "+
			"coordinator has sent them again", reasons.LostOrders)
	}
	hint := " until a coordinator has sent the recall orders again"
	if roster, _ := f.Roster(); audit.RestoreBefore(roster.Version) > 0 {
		hint = ". The federation was restored from a backup, which may have lost recall orders: ask a " +
			"privacy officer to issue them again, then stop the " +
			"node, remove " + f.verified.file.Paths() + ", and start the node again"
	}
	return refusal.New(fmt.Sprintf("%v, so the node neither serves models nor trains%s",
		f.verified.lost, hint), reasons.LostOrders)
}

// LacksRecalls reports whether the node has lost its recall orders, in which case any model may
// have been recalled.
func (f *Follower) LacksRecalls() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.verified.lost != nil
}

// hasLostConfirmation reports whether the node had already confirmed an order when it lost its file
// of orders. It infers this from the coordinators' list of unconfirmed orders. f.mu must be held.
//
// The check prevents a confirmed erasure from running twice. Since the first run, the node's owner
// may have cancelled the erasure, or the erased customer may have returned.
func (f *Follower) hasLostConfirmation(number uint64) bool {
	open := f.announced.GetUnanswered()
	at, listed := slices.BinarySearch(open, number)
	// An order that is not in the list of unconfirmed orders has normally been confirmed. However,
	// the list is cut off after maxConfirmationBatch entries, so it says nothing about orders
	// beyond that point.
	return f.verified.lost != nil && !listed && at < maxConfirmationBatch
}

// logIsComplete reports whether the audit log is certain to contain all orders. This is the case if
// the federation has never been restored from a backup.
func (f *Follower) logIsComplete() bool {
	roster, ok := f.Roster()
	return ok && audit.RestoreBefore(roster.Version) == 0
}

// catchUp checks whether a node that lost its orders has fetched all of them again, according to
// the latest poll. If so, it saves the orders, and Behind returns nil from then on.
func (f *Follower) catchUp(ctx context.Context) {
	f.mu.Lock()
	lost := f.verified.lost
	whole := f.behind && f.polled && !hasUnknownOrder(f.known(), f.announced) &&
		(lost == nil || f.logIsComplete())
	f.mu.Unlock()
	if !whole {
		return
	}
	f.CaughtUp(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.behind, f.verified.lost = false, nil
	// The coordinators have now sent all their orders again. If an erasure order is still missing,
	// the audit log must have lost it too. Forget such an order, or the node would wait for it
	// after every restart.
	f.verified.entries = slices.DeleteFunc(f.verified.entries,
		func(e *entry) bool { return !e.Taken && e.Recall == nil && e.Answer == nil })
	if err := f.verified.save(); err != nil {
		f.Log.Warn("failed to save the recovered orders", "error", err)
	} else if lost != nil {
		sealedfile.RecordRepair(f.verified.file.Dir, File, "fetched again from the coordinators")
	}
}
