package membership

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
)

// enrolment holds the state of one attempt to enrol a node with a join token.
type enrolment struct {
	id    *identity.Identity
	token *seal.Token
	deps  Deps
}

// Enrol enrols a node in the token's federation. If the node is already enrolled, Enrol saves the
// token for finding newer coordinators. See node.Enrol for when it is safe to repeat the call.
// An empty name enrols a device.
func Enrol(ctx context.Context, name string, token *seal.Token, deps Deps) error {
	id, err := identity.Load(deps.Dir, deps.Box)
	if err != nil {
		return err
	}
	if err := identity.CheckKind(deps.Dir, id, name == ""); err != nil {
		return err
	}
	if id != nil && len(id.Chain) > 0 {
		return (&enrolment{id, token, deps}).updateToken(ctx, cmp.Or(name, id.Name))
	}
	if token.Role != seal.RoleNode {
		return usererr.WithKind(fmt.Errorf("enrol %s: the token is for the role %s, not node: %w", name,
			token.Role, seal.ErrRole), seal.ErrUnfitToken)
	}
	if id == nil {
		id = &identity.Identity{}
		if id.Key, err = seal.NewKey(deps.Rand); err != nil {
			return err
		}
	}
	if name == "" {
		name = device.Name(id.Public())
	}
	id.Name, id.Addresses = name, token.Addresses
	e := &enrolment{id, token, deps}
	d, err := e.openClock()
	if err != nil {
		return err
	}
	d.token = token
	err = e.join(ctx)
	if errors.Is(err, seal.ErrExpired) {
		id.Root = nil
		id.Clock.MarkSuspect()
		if e.syncTime(ctx, d) {
			return e.join(ctx)
		}
	}
	return err
}

// syncTime requests the time from the coordinators and reports whether the clock was adjusted. It
// retries a few times if no majority responds, since coordinators may be starting or briefly
// stalled.
func (e *enrolment) syncTime(ctx context.Context, d *discovery) bool {
	const tries = 4
	for try := 1; ; try++ {
		f := d.search(ctx, e.token.Addresses, defaultTimeout)
		if f.clockMoved || !e.id.Clock.IsSuspect() || try == tries || pause.For(ctx, time.Second) != nil {
			return f.clockMoved
		}
	}
}

// openClock loads the node's corrected clock (identity.Clock) and uses it for the rest of the
// enrolment. The returned `discovery` object can synchronise that clock with the coordinators.
func (e *enrolment) openClock() (*discovery, error) {
	if err := e.id.OpenClock(e.deps.Dir, e.deps.Box, e.deps.Now); err != nil {
		return nil, err
	}
	e.deps.Now = e.id.Clock.Now
	return openDiscovery(e.id, e.deps)
}

// defaultTimeout returns the given timeout unchanged. A running node scales its timeouts to the
// measured speed of its connection. During enrolment there are no measurements yet, so this
// function is used instead.
func defaultTimeout(base time.Duration) time.Duration { return base }

// join enrols with a token and saves the result.
func (e *enrolment) join(ctx context.Context) error {
	if err := e.token.Check(e.deps.Now()); err != nil {
		return fmt.Errorf("enrol %s: %w", e.id.Name, identity.ClockError(err, e.deps.Now()))
	}
	if err := e.id.Save(e.deps.Dir, e.deps.Box); err != nil {
		return err
	}
	first := len(e.id.Chain) == 0
	if err := e.enrol(ctx); err != nil {
		return fmt.Errorf("enrol %s: %w", e.id.Name, err)
	}
	// Save the token's list of privacy officers only on the first enrolment. When the node enrols
	// again, it keeps the old list so that it can warn if the officers have changed.
	if first {
		if err := identity.SaveOfficers(e.deps.Dir, e.deps.Box, e.token.Officers); err != nil {
			return err
		}
	}
	e.id.Addresses = e.token.Addresses
	dir, box := e.deps.Dir, e.deps.Box
	if err := errors.Join(identity.SaveToken(dir, box, e.token), e.id.Save(dir, box)); err != nil {
		return err
	}
	e.deps.Log.Info("node is enrolled")
	return nil
}

// enrol sends the enrolment request. It retries with backoff if the coordinators are busy, because
// a whole fleet may start at once. If Deps.Waiting is set, it also retries if they are unreachable.
// The delay has jitter derived from the node's key, so that nodes do not all retry at the same
// time.
func (e *enrolment) enrol(ctx context.Context) error {
	logged := ""
	for wait := time.Second; ; wait = min(2*wait, 30*time.Second) {
		absent, err := e.enrolOnce(ctx)
		if absent && !isRefusal(err) {
			err = usererr.WithKind(err, ErrOffline)
		}
		switch {
		case err == nil || isRefusal(err) || ctx.Err() != nil:
			return err
		case rpc.HasCode(err, codes.ResourceExhausted):
			e.deps.Log.Info("the coordinators are busy enrolling other nodes; waiting", "error", err)
		case !absent || e.deps.Waiting == nil:
			return err
		case err.Error() != logged:
			logged = err.Error()
			e.deps.Log.Warn("waiting for a coordinator to enrol this node", "error", err)
		}
		if e.deps.Waiting != nil {
			if err := e.deps.Waiting(err); err != nil {
				return err
			}
		}
		if pause.For(ctx, wait/2+wait*time.Duration(e.id.Key[len(e.id.Key)-1])/256) != nil {
			return err
		}
		if err := e.token.Check(e.deps.Now()); err != nil {
			return identity.ClockError(err, e.deps.Now())
		}
	}
}

// isRefusal reports whether an error is caused by the token, the node's name or the clock, in which
// case trying other coordinators would not help.
func isRefusal(err error) bool {
	return rpc.HasCode(err, codes.PermissionDenied) || rpc.HasCode(err, codes.AlreadyExists) ||
		rpc.HasCode(err, codes.InvalidArgument) || errors.Is(err, seal.ErrExpired) ||
		errors.Is(err, seal.ErrUnfitToken)
}

// isUnavailable reports whether a coordinator could not be reached or is not ready. A server with
// an invalid certificate does not count as unavailable.
func isUnavailable(err error) bool {
	if u, ok := errors.AsType[*rpc.NoResponseError](err); ok {
		return u.Unwrap() == nil || errors.Is(u, rpc.ErrClosed)
	}
	return rpc.HasCode(err, codes.Unavailable) || rpc.HasCode(err, codes.DeadlineExceeded)
}

// enrolOnce tries each of the token's coordinators in turn. If none enrols the node, the boolean
// result reports whether any of them was unavailable.
func (e *enrolment) enrolOnce(ctx context.Context) (absent bool, _ error) {
	req := &choirv1.EnrolRequest{
		TokenId: e.token.ID, TokenSecret: e.token.Secret, Name: e.id.Name,
		PublicKey: e.id.Key.Public().(ed25519.PublicKey),
		Proof:     seal.ProveEnrolment(e.id.Key, e.token.ID, e.id.Name),
	}
	var errs []error
	logged := map[string]bool{}
	for _, address := range e.token.Addresses {
		err := e.enrolAt(ctx, address, req)
		if err == nil {
			return false, nil
		}
		absent = absent || isUnavailable(err)
		if text := err.Error(); !logged[text] { // report identical errors only once
			logged[text], errs = true, append(errs, fmt.Errorf("%s: %w", address, err))
		}
	}
	return absent, errors.Join(errs...)
}

func (e *enrolment) enrolAt(ctx context.Context, address string, req *choirv1.EnrolRequest) error {
	var present atomic.Pointer[x509.Certificate]
	conn, err := rpc.DialOnce(address, e.deps.Dial,
		withClockInErrors(e.pinned(&present), e.deps.Now))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
	defer cancel()
	reply, err := choirv1.NewEnrolmentClient(conn).Enrol(ctx, req)
	if err != nil {
		return err
	}
	root := present.Load()
	if !bytes.Equal(reply.Root, root.Raw) {
		return usererr.WithKind(errors.New("the root certificate in the coordinator's response matches "+
			"neither the token's root certificate nor one that replaced it"),
			seal.ErrUnfitToken)
	}
	e.id.Root, e.id.Roots = root, nil
	if err := e.id.CheckCertificate(reply.Chain, e.deps.Now()); err != nil {
		return err
	}
	e.id.Chain = reply.Chain
	return nil
}

// pinned returns the TLS configuration for enrolment. The configuration trusts the root certificate
// that the join token names, and any certificate that has replaced it. If the node was enrolled
// before, the server must also pass the same check against the node's saved root certificate.
//
// The handshake stores the federation's current root certificate in the `present` argument.
func (e *enrolment) pinned(present *atomic.Pointer[x509.Certificate]) *tls.Config {
	config := seal.PinnedTLS(e.token.Root, e.deps.Now, "h2",
		func(l seal.Lineage) { present.Store(l.Present()) })
	verify, roots := config.VerifyConnection, e.id.Roots
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := verify(cs); err != nil || e.id.Root == nil {
			return err
		}
		known := seal.LineageFrom(e.id.Trusted()).Learn(cs.PeerCertificates, e.deps.Now())
		if !known.Present().Equal(present.Load()) {
			return foreignToken(e.id, e.token)
		}
		if roots != nil {
			roots.Learn(cs.PeerCertificates, e.deps.Now())
		}
		return nil
	}
	return config
}

func foreignToken(id *identity.Identity, token *seal.Token) error {
	return usererr.WithKind(fmt.Errorf("this directory belongs to a node of federation %s (root "+
		"%.16s), but the token is for a different federation (root %.16s); use another directory. If "+
		"it is the same federation with a new root certificate, start the node without the token so "+
		"that it receives the new root: %w",
		id.Root.Subject.CommonName, seal.Fingerprint(id.Trusted().Raw), token.Root, seal.ErrForeign),
		seal.ErrUnfitToken)
}

// withClockInErrors makes a TLS configuration mention this machine's time in errors about expired
// certificates.
func withClockInErrors(config *tls.Config, now func() time.Time) *tls.Config {
	verify := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		return identity.ClockError(verify(cs),
			now())
	}
	return config
}
