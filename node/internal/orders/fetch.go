package orders

import (
	"context"
	"slices"
)

// Fetch sends confirmations and executes new orders once, without waiting for a poll. It reports
// whether all orders are executed and their confirmations are in the log. Run must not be running.
func (f *Follower) Fetch(ctx context.Context) (settled bool, _ error) {
	f.mu.Lock()
	f.inquire = true
	f.mu.Unlock()
	req, repeats := f.request()
	if err := f.step(ctx, req, repeats); err != nil || f.HasWork() {
		return false, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !slices.ContainsFunc(f.verified.entries, func(e *entry) bool {
		return e.Answer != nil && slices.Contains(f.announced.GetUnanswered(), e.Number)
	}), nil
}
