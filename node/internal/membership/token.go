package membership

import (
	"context"
	"errors"

	"choir.example/internal/protocol/device"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
)

// A join token lists the coordinators' addresses and identifies their roster. With a new token, an
// enrolled node can therefore find and verify coordinators that it could not otherwise reach or
// trust. An old token has no effect, because its roster is no newer than the node's. It is thus
// safe for a system service to pass the same token at every start.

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
		// The node has lost its roster or root certificates. A failure to recover them is only
		// logged, because the node can still serve predictions.
		if err := d.recoverTrust(ctx, isNew); err != nil {
			e.deps.Log.Warn("cannot recover the lost roster or root certificates with this token",
				"error", err)
			return nil
		}
	}
	// Save the token only after any lost roster or root certificates have been recovered. A saved
	// token counts as used, so saving it earlier would prevent a second try with the same token.
	if isNew {
		if err := identity.SaveToken(e.deps.Dir, e.deps.Box, e.token); err != nil {
			return err
		}
	}
	if device.IsName(e.id.Name) {
		return e.rejoinDevice(ctx, d)
	}
	if !d.needsEnrolment(ctx) {
		e.deps.Log.Info("this node is already enrolled; the token is used only to find newer " +
			"coordinators")
		return nil
	}
	// The node must enrol again. If the join token is unusable, log a warning instead of failing,
	// because the node can still serve predictions.
	if err := e.token.Check(e.deps.Now()); err != nil {
		e.deps.Log.Warn("this node needs a new token", "error", identity.ClockError(err, e.deps.Now()))
		return nil
	}
	return e.join(ctx)
}

// isOwnFederation reports whether a join token belongs to the node's federation. It returns true if
// the token names one of the node's saved root certificates. It also returns true if a coordinator
// proves that key rotations connect the token's root certificate with the node's.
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

// needsEnrolment reports whether an enrolled node must enrol again. That is necessary if its
// certificate is too old to renew, or if the federation was restored from a backup that does not
// include the node. If the join token has expired, needsEnrolment checks only the certificate and
// contacts no coordinator.
func (d *discovery) needsEnrolment(ctx context.Context) bool {
	if d.token.Check(d.deps.Now()) != nil {
		return d.id.NeedsReenrolment(d.deps.Now())
	}
	return errors.Is(d.checkStanding(ctx), ErrLapsed) || d.id.NeedsReenrolment(d.deps.Now())
}

// rejoinDevice enrols a device again if its membership has lapsed. An app reads no log, so every
// failure is an error.
func (e *enrolment) rejoinDevice(ctx context.Context, d *discovery) error {
	if err := d.checkStanding(ctx); !errors.Is(err, ErrLapsed) {
		return err
	}
	return e.join(ctx)
}

// checkStanding is like Member.CheckStanding, but asks the coordinators of the join token.
func (d *discovery) checkStanding(ctx context.Context) error {
	deps, probe := d.deps, *d.id
	probe.Addresses, probe.Roster = d.token.Addresses, nil
	c := transport.New(&probe, transport.Options{Log: deps.Log, Dial: deps.Dial, Now: deps.Now})
	why := checkStanding(ctx, d.id.Name, c, deps.Now)
	if d.id.Clock.IsSuspect() && c.Handshakes() > 0 &&
		d.search(ctx, d.token.Addresses, defaultTimeout).clockMoved {
		why = checkStanding(ctx, d.id.Name, c, deps.Now)
	}
	return why
}
