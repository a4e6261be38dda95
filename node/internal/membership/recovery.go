package membership

import (
	"context"
	"errors"

	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
)

var errNotPinned = errors.New("no coordinator shows the root and the roster that the token " +
	"names; check that they run, or make a new token")

// recoverTrust gives a node that has lost its roster or its roots those that its token pins. The
// token must be new and valid: an old one may pin coordinators that were removed since.
func (d *discovery) recoverTrust(ctx context.Context, isNew bool) error {
	if !isNew {
		return errors.New("the node has had this token before; make a new token")
	}
	now := d.id.Clock.Now()
	if err := d.token.Check(now); err != nil {
		return err
	}
	blank := *d.id
	blank.Roster = nil // coordinators send no roster that the node has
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
