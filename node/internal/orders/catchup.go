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

// The log has all orders. So a node that has lost its own record of them, or of the erasures that
// wait, fetches them again. Until it has them it is behind, and must not use what they forbid.

// Refetch makes the node fetch those erasures again that it has taken and not answered, and that no
// longer wait. Call it before Run.
func (f *Follower) Refetch(waits func(number uint64) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.verified.entries {
		if e.Recall == nil && e.Answer == nil && !waits(e.Number) {
			e.Taken, f.behind = false, true
		}
	}
}

// Behind says that the node lacks orders that it once had, and is nil if it does not.
func (f *Follower) Behind() *refusal.Error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.behind {
		return nil
	}
	if f.verified.lost == nil {
		return refusal.New("ordered erasures were lost, so the node does not train until a "+
			"coordinator has sent them again", reasons.LostOrders)
	}
	hint := " until a coordinator has sent its recalls again"
	if roster, _ := f.Roster(); audit.RestoreBefore(roster.Version) > 0 {
		hint = ". A restore of the federation may have lost recalls: have an officer repeat those, " +
			"then stop the node, remove " + f.verified.file.Paths() + ", and start it"
	}
	return refusal.New(fmt.Sprintf("%v, so the node serves no model and does not train%s",
		f.verified.lost, hint), reasons.LostOrders)
}

// LacksRecalls reports whether the node has lost its recalls, so that any model may be recalled.
func (f *Follower) LacksRecalls() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.verified.lost != nil
}

// hasLostConfirmation reports whether the log has an answer that was in the node's lost file. Such
// an erasure must not run again: the owner may have cancelled it, or the customer come back. f.mu
// must be held.
func (f *Follower) hasLostConfirmation(number uint64) bool {
	open := f.announced.GetUnanswered()
	at, listed := slices.BinarySearch(open, number)
	return f.verified.lost != nil && !listed && at < maxConfirmationBatch // the news list only so many
}

// logIsComplete reports whether the node knows that no restore has lost orders.
func (f *Follower) logIsComplete() bool {
	roster, ok := f.Roster()
	return ok && audit.RestoreBefore(roster.Version) == 0
}

// catchUp ends being behind if a poll has told of no order that the node lacks.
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
	// The log no longer has these, so they would keep the node behind at each start.
	f.verified.entries = slices.DeleteFunc(f.verified.entries,
		func(e *entry) bool { return !e.Taken && e.Recall == nil && e.Answer == nil })
	if err := f.verified.save(); err != nil {
		f.Log.Warn("the orders that were fetched again are not saved", "error", err)
	} else if lost != nil {
		sealedfile.RecordRepair(f.verified.file.Dir, File, "fetched again from the coordinators")
	}
}
