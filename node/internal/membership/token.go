package membership

import (
	"context"
	"errors"

	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
)

// A token lists the coordinators' addresses and pins their roster. A new token can therefore lead a
// node to coordinators that it could not otherwise find or verify. An old token has no effect,
// because its roster is no newer than the node's. A system service can therefore pass the same
// token at every start.

// updateToken implements Enrol for a node that is already enrolled.
func (e *enrolment) updateToken(ctx context.Context, name string) error {
	if err := e.id.CheckName(e.deps.Dir, name); err != nil {
		return err
	}
	if err := e.id.OpenTrust(e.deps.Dir, e.deps.Box, e.deps.Log); err != nil {
		return err
	}
	d, err := e.openClock()
	if err != nil {
		return err
	}
	isNew := d.token.ID != e.token.ID
	if isNew && !d.isOwnFederation(ctx, e.token) {
		return foreignToken(e.id, e.token)
	}
	d.token = e.token
	if e.id.LostTrust() != nil {
		// not fatal: the node can still serve predictions
		if err := d.recoverTrust(ctx, isNew); err != nil {
			e.deps.Log.Warn("cannot recover the lost roster or root certificates with this token",
				"error", err)
			return nil
		}
	}
	if isNew { // saved only after recovery, so that the token can be retried if recovery failed
		if err := identity.SaveToken(e.deps.Dir, e.deps.Box, e.token); err != nil {
			return err
		}
	}
	if !d.needsEnrolment(ctx) {
		e.deps.Log.Info("this node is already enrolled; the token is used only to find newer " +
			"coordinators")
		return nil
	}
	// not fatal: the node can still serve predictions
	if err := e.token.Check(e.deps.Now()); err != nil {
		e.deps.Log.Warn("this node needs a new token", "error", identity.ClockError(err, e.deps.Now()))
		return nil
	}
	return e.join(ctx)
}

// isOwnFederation reports whether a token belongs to the node's federation. It does if the token's
// root is one of the node's saved roots. It also does if a coordinator proves that the token's root
// is a predecessor or successor of the node's root.
func (d *discovery) isOwnFederation(ctx context.Context, token *seal.Token) bool {
	if d.id.Roots.Knows(token.Root) {
		return true
	}
	ask := func(ctx context.Context, at string) reply { return d.query(ctx, at, defaultTimeout) }
	for t := range transport.InquireAll(ctx, token.Addresses, ask) {
		made := identity.NewestStart(t.peerCerts)
		for _, root := range t.peerCerts {
			if t.who.Key != nil && seal.Fingerprint(root.Raw) == token.Root &&
				seal.LineageFrom(root).Learn(t.peerCerts, made).Present().Equal(t.roots.Present()) {
				return true
			}
		}
	}
	return false
}

// needsEnrolment reports whether the node's certificate is too old to renew, or the federation was
// restored from a backup that does not include the node. It contacts no coordinator if the token
// has expired.
func (d *discovery) needsEnrolment(ctx context.Context) bool {
	deps := d.deps
	if d.token.Check(deps.Now()) != nil {
		return d.id.NeedsReenrolment(deps.Now())
	}
	probe := *d.id
	probe.Addresses, probe.Roster = d.token.Addresses, nil
	c := transport.New(&probe, transport.Options{Log: deps.Log, Dial: deps.Dial, Now: deps.Now})
	why := c.CheckExclusion(ctx, transport.CallTimeout)
	if d.id.Clock.IsSuspect() && c.Handshakes() > 0 &&
		d.search(ctx, d.token.Addresses, defaultTimeout).clockMoved {
		why = c.CheckExclusion(ctx, transport.CallTimeout)
	}
	return errors.Is(why, transport.ErrEnrolmentLost) || d.id.NeedsReenrolment(deps.Now())
}
