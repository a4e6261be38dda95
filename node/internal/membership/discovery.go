package membership

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"choir.example/internal/rpc"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// discovery requests rosters and the current time from coordinators that the node may not trust
// yet. It handles both together because they depend on each other. The roster determines whose time
// is trusted, and the time determines whether a roster's certificates are valid.
type discovery struct {
	id    *identity.Identity
	deps  Deps
	token *seal.Token // the last token that the node owner supplied; empty if there is none
}

// openDiscovery loads the saved join token and returns a new `discovery` object. The caller must
// have called id.OpenClock.
func openDiscovery(id *identity.Identity, deps Deps) (*discovery, error) {
	token, err := identity.LoadToken(deps.Dir, deps.Box)
	return &discovery{id: id, deps: deps, token: token}, err
}

var errUnconfirmedRoster = errors.New("the roster has not been confirmed by a majority of the " +
	"coordinators that are listed in the node's token")

// reply is one coordinator's response to a request for its rosters and its current time.
type reply struct {
	address   string
	peerCerts []*x509.Certificate // from the TLS handshake; nil if there was no handshake
	// `who` is the identity of the server that responded. Its Key field is nil if the server has no
	// certificate from this federation.
	who seal.Identity
	// roots holds the node's root certificates, plus any newer root certificates that the server
	// sent in the handshake and that could be verified.
	roots seal.Lineage

	// catchUp holds the coordinator's rosters and time. It is nil if the request failed or the
	// signature on the time is invalid.
	catchUp    *choirv1.CatchUpReply
	receivedAt time.Time // when the reply arrived, by the monotonic clock
}

// now estimates the coordinator's current time: the time that it reported, plus the time since its
// reply arrived.
func (t reply) now() time.Time {
	return time.UnixMilli(t.catchUp.TimeMs).Add(time.Since(t.receivedAt))
}

// searchResult summarises the outcome of discovery.search and the network traffic that it caused.
type searchResult struct {
	reached            bool // at least one TLS handshake took place
	bytes              int  // approximate network traffic
	clockMoved         bool
	rosterErr, timeErr error
	// mayBeRestored lists the addresses of coordinators that may have been restored from a backup.
	// Such a coordinator is missing from the node's roster. In addition, it either says that it was
	// restored, or is too old a version to say so.
	mayBeRestored []string
}

// search queries the coordinators at the given addresses, and then any further coordinators listed
// in the rosters that they return. If the responses can be verified, it saves a newer roster and
// corrects the node's clock.
func (d *discovery) search(
	ctx context.Context, addresses []string, timeoutFor func(time.Duration) time.Duration,
) (f searchResult) {
	var replies []reply
	ask := func(ctx context.Context, address string) reply { return d.query(ctx, address, timeoutFor) }
	for asked := []string(nil); len(addresses) > 0 && len(asked) < 2*identity.MaxAddresses; {
		asked = append(asked, addresses...)
		var named []string
		for t := range transport.InquireAll(ctx, addresses, ask) {
			if t.peerCerts != nil {
				f.reached, f.bytes = true, f.bytes+transport.HandshakeBytes+proto.Size(t.catchUp)
			}
			if d.mayBeRestored(t) {
				f.mayBeRestored = append(f.mayBeRestored, t.address)
			}
			if t.catchUp == nil {
				continue
			}
			replies = append(replies, t)
			more, done := d.verify(replies, &f)
			if done {
				return f
			}
			named = append(named, more...)
		}
		addresses = transport.UnknownAddresses(named, asked)
	}
	return f
}

func (d *discovery) mayBeRestored(t reply) bool {
	held, _ := d.id.Roster.Latest()
	if t.who.Key == nil || held.Lists(t.who.Name, t.who.Key) {
		return false
	}
	return t.catchUp == nil || len(t.catchUp.Restored) > 0
}

// verify checks the replies received so far. It saves a newer roster and corrects the node's time
// if the replies justify that. It returns further coordinator addresses to query, and whether the
// search is complete.
func (d *discovery) verify(replies []reply, f *searchResult) (more []string, done bool) {
	held, _ := d.id.Roster.Latest()
	// The current time cannot be earlier than the issue times of the certificates in the node's
	// roster. Use these times as a lower bound for the clock. They can be trusted, because the node
	// already trusts the roster's coordinators to sign the audit log.
	for _, c := range held.Coordinators {
		d.id.Clock.RaiseFloor(identity.Issued(c.Chain))
	}
	timed := d.syncTime(held, replies, f)
	f.rosterErr = nil
	for _, t := range replies {
		next, err := chainEnd(held, t, d.token)
		if err == nil && next.Version <= d.id.Roster.Version() {
			continue
		}
		if err == nil {
			more = append(more, identity.AddressesOf(next)...)
			err = d.adoptRoster(next, t, replies, f)
		}
		done = done || err == nil
		if err != nil {
			f.rosterErr = err
		}
	}
	return more, (done || timed) && !d.id.Clock.IsSuspect()
}

// adoptRoster saves next as the node's roster if its certificates are currently valid. The caller
// must have verified its signatures with chainEnd.
func (d *discovery) adoptRoster(
	next audit.Roster, from reply, replies []reply, f *searchResult,
) error {
	at := from.now()
	if now := d.id.Clock.Now(); d.id.Roster.Version() > 0 && now.After(at) {
		// The node's clock is later than the coordinator's, so check the certificates against the
		// node's clock. Otherwise a coordinator could make an expired roster look valid by
		// reporting an earlier time.
		at = now
	}
	if err := next.Verify(from.roots.Present(), at); err != nil {
		return identity.ClockError(err, d.id.Clock.Now())
	}
	if d.id.Roster.Version() == 0 && !next.PinnedIn(d.token) && !d.answeredAtMajority(next, replies) {
		return errUnconfirmedRoster
	}
	d.syncTime(next, replies, f)
	now := d.id.Clock.Now()
	if err := next.Verify(from.roots.Present(), now); err != nil {
		return d.id.Clock.ExplainError(err)
	}
	// A node that is not enrolled yet has no saved roots. It needs only the time, so it does not
	// save the roster.
	if d.id.Roots == nil {
		return nil
	}
	d.id.Roots.Learn(from.peerCerts, now)
	return d.id.Roster.Advance(next)
}

// answeredAtMajority reports whether a majority of the node's enrolment addresses answered with a
// coordinator that is listed in roster r. A node checks this before it accepts its first roster.
// Otherwise a single coordinator could give the node a roster that lists only that coordinator.
func (d *discovery) answeredAtMajority(r audit.Roster, replies []reply) bool {
	names := map[string]bool{}
	for _, t := range replies {
		if r.Lists(t.who.Name, t.who.Key) && slices.Contains(d.id.Addresses, t.address) {
			names[t.who.Name] = true
		}
	}
	return len(names) > len(d.id.Addresses)/2
}

// syncTime sets the node's clock to the time that a majority of the roster's coordinators report.
// It does so only if the node suspects that its clock is wrong (see Clock.IsSuspect). It reports
// whether it set the clock.
func (d *discovery) syncTime(r audit.Roster, replies []reply, f *searchResult) bool {
	c := d.id.Clock
	if !c.IsSuspect() || len(r.Coordinators) == 0 {
		return false
	}
	was := c.Now()
	agreed, err := majorityTime(r, replies)
	if err == nil {
		err = c.Sync(agreed)
	}
	f.timeErr = err
	if !identity.ClocksAgree(was, c.Now()) {
		f.clockMoved = true
		d.deps.Log.Warn("using the time reported by a majority of the coordinators",
			"clock", c.Machine(), "taken", c.Now())
	}
	return !c.IsSuspect()
}

// query requests rosters and the time from one address. After any failure, the reply's catchUp is
// nil.
func (d *discovery) query(
	ctx context.Context, address string, timeoutFor func(time.Duration) time.Duration,
) (t reply) {
	var handshake atomic.Pointer[reply]
	handshake.Store(&reply{})
	config := seal.ClientTLS(nil, nil, d.id.Clock.Now, "h2", nil)
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		t, err := d.verifyHandshake(cs)
		handshake.Store(&t)
		return err
	}
	conn, err := rpc.Dial(address, transport.DialWithin(timeoutFor(transport.InquiryDial),
		d.deps.Dial),
		config)
	if err != nil {
		return t
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(transport.InquiryTimeout))
	defer cancel()
	req := &choirv1.CatchUpRequest{Roster: d.id.Roster.Version(), Nonce: make([]byte, 32)}
	rand.Read(req.Nonce)
	answer, err := choirv1.NewRostersClient(conn).CatchUp(ctx, req)
	t = *handshake.Load()
	t.address, t.receivedAt = address, time.Now()
	if err == nil && seal.VerifyTime(t.who.Key, req.Nonce, answer.TimeMs, answer.TimeSignature) {
		t.catchUp = answer
	}
	return t
}

// verifyHandshake verifies the certificates of a TLS handshake. The node's clock may be wrong, so
// it uses the certificates' issue time instead of the current time. A node that is not enrolled yet
// trusts the root certificate whose fingerprint is in its join token.
func (d *discovery) verifyHandshake(cs tls.ConnectionState) (reply, error) {
	t := reply{peerCerts: cs.PeerCertificates}
	made := func() time.Time { return identity.NewestStart(t.peerCerts) }
	if d.id.Roots != nil {
		t.roots = d.id.Roots.Lineage().Learn(t.peerCerts, made())
	} else if err := seal.PinnedTLS(d.token.Root, made, "h2",
		func(l seal.Lineage) { t.roots = l }).VerifyConnection(cs); err != nil {
		return t, err
	}
	err := seal.ClientTLS(nil, t.roots.Present(), made, "h2", func(who seal.Identity) error {
		t.who = who
		return nil
	}).VerifyConnection(cs)
	return t, err
}

// majorityTime looks for a majority of the roster's coordinators whose clocks roughly agree, and
// returns the median of their times. Each coordinator counts once. A coordinator is ignored if its
// certificate is not valid at the time that it reports.
func majorityTime(r audit.Roster, replies []reply) (time.Time, error) {
	timeByName := map[string]time.Time{}
	for _, t := range replies {
		now := t.now()
		if r.Lists(t.who.Name, t.who.Key) && !now.Before(identity.NewestStart(t.peerCerts)) &&
			!now.After(t.who.Certificate.NotAfter) {
			timeByName[t.who.Name] = now
		}
	}
	times, majority := slices.SortedFunc(maps.Values(timeByName), time.Time.Compare),
		len(r.Coordinators)/2+1
	for ; len(times) >= majority; times = times[1:] {
		if identity.ClocksAgree(times[0], times[majority-1]) {
			return times[majority/2], nil
		}
	}
	return time.Time{}, fmt.Errorf("fewer than %d of the %d coordinators report the same time; "+
		"check that they are running and that their clocks are correct", majority, len(r.Coordinators))
}
