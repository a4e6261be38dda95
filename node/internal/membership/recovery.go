package membership

import (
	"context"
	"errors"

	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
)

var errNotPinned = errors.New("no coordinator has a root certificate and roster that match the " +
	"token; check that the coordinators are running, or create a new token")

// recoverTrust replaces the node's roster or root certificates if their files are lost. It fetches
// them from a coordinator and accepts them only if they match the join token. The token must be
// valid, and the node must not have used it before. An old token may name coordinators that have
// since been removed.
func (d *discovery) recoverTrust(ctx context.Context, isNew bool) error {
	if !isNew {
		return errors.New("the node has already used this token; create a new token")
	}
	now := d.id.Clock.Now()
	if err := d.token.Check(now); err != nil {
		return err
	}
	blank := *d.id
	// Pretend that the node has no roster, so that the coordinators send all rosters. They normally
	// send only those newer than the node's.
	blank.Roster = nil
	probe := discovery{id: &blank, deps: d.deps, token: d.token}
	ask := func(ctx context.Context, at string) reply { return probe.query(ctx, at, defaultTimeout) }
	for t := range transport.InquireAll(ctx, d.token.Addresses, ask) {
		if t.catchUp == nil {
			continue
		}
		end, err := chainEnd(audit.Roster{}, t, d.token)
		_, rooted := t.roots.Find(d.token.Root)
		if err == nil && rooted && end.PinnedIn(d.token) && end.Verify(t.roots.Present(), now) == nil {
			if err := d.id.Roots.Recover(t.roots); err != nil {
				return err
			}
			return d.id.Roster.Recover(end)
		}
	}
	return errNotPinned
}
