package node

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync/atomic"
	"time"

	"choir.example/internal/rpc"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// scout asks coordinators that the node need not trust yet for rosters and the time. The two go
// together: the roster says whose time counts, and the time whether a roster's certificates are
// valid.
type scout struct {
	id    *identity
	deps  Deps
	token *seal.Token // the last one that the owner gave; empty if there is none
}

// openScout also opens the identity's clock.
func openScout(dir string, box *seal.Box, id *identity, deps Deps) (s *scout, err error) {
	id.clock = newClock(deps.Now, issued(id.chain))
	if err := id.clock.keepIn(dir, box); err != nil {
		return nil, err
	}
	s = &scout{id: id, deps: deps}
	s.token, err = loadToken(dir, box)
	return s, err
}

// testimony is what one coordinator told the scout.
type testimony struct {
	address string
	shown   []*x509.Certificate // in the handshake; nil if there was none
	who     seal.Identity       // without a key unless the federation certified it at some time
	roots   seal.Lineage        // those of the node, and their successors

	reply *choirv1.CatchUpReply // nil unless its time is signed
	heard time.Time             // when the reply came, in running time
}

// now returns the coordinator's time.
func (t testimony) now() time.Time {
	return time.UnixMilli(t.reply.TimeMs).Add(time.Since(t.heard))
}

// findings is the result of a search.
type findings struct {
	reached            bool // somebody shook hands
	bytes              int  // that it cost, roughly
	clockMoved         bool
	rosterErr, timeErr error
	// addresses of unlisted coordinators that name a restore, or are too old to say
	mayBeRestored []string
}

// search asks at some addresses, and at those in the rosters that it finds. It saves a newer roster
// and sets the clock if the answers prove them.
func (s *scout) search(
	ctx context.Context, addresses []string, patience func(time.Duration) time.Duration,
) (f findings) {
	var heard []testimony
	ask := func(ctx context.Context, address string) testimony { return s.ask(ctx, address, patience) }
	for asked := []string(nil); len(addresses) > 0 && len(asked) < 2*maxAddresses; {
		asked = append(asked, addresses...)
		var named []string
		for t := range inquireAll(ctx, addresses, ask) {
			if t.shown != nil {
				f.reached, f.bytes = true, f.bytes+handshakeBytes+proto.Size(t.reply)
			}
			if s.mayBeRestored(t) {
				f.mayBeRestored = append(f.mayBeRestored, t.address)
			}
			if t.reply == nil {
				continue
			}
			heard = append(heard, t)
			more, done := s.judge(heard, &f)
			if done {
				return f
			}
			named = append(named, more...)
		}
		addresses = unknownAddresses(named, asked)
	}
	return f
}

func (s *scout) mayBeRestored(t testimony) bool {
	held, _ := s.id.roster.latest()
	if t.who.Key == nil || held.Lists(t.who.Name, t.who.Key) {
		return false
	}
	return t.reply == nil || len(t.reply.Restored) > 0
}

// judge takes what the testimonies prove. It returns addresses of further witnesses, and whether
// the search is done.
func (s *scout) judge(heard []testimony, f *findings) (more []string, done bool) {
	held, _ := s.id.roster.latest()
	for _, c := range held.Coordinators { // they sign each head that the node verifies
		s.id.clock.atLeast(issued(c.Chain))
	}
	timed := s.takeTime(held, heard, f)
	f.rosterErr = nil
	for _, t := range heard {
		next, err := chainEnd(held, t, s.token)
		if err == nil && next.Version <= s.id.roster.version() {
			continue
		}
		if err == nil {
			more = append(more, addressesOf(next)...)
			err = s.takeRoster(next, t, heard, f)
		}
		done = done || err == nil
		if err != nil {
			f.rosterErr = err
		}
	}
	return more, (done || timed) && !s.id.clock.doubted.Load()
}

// takeRoster saves the end of a chain if its certificates are valid now.
func (s *scout) takeRoster(next audit.Roster, from testimony, heard []testimony, f *findings) error {
	at := from.now()
	if now := s.id.clock.Now(); s.id.roster.version() > 0 && now.After(at) {
		at = now // a new roster may not turn the clock back to revive its own certificates
	}
	if err := next.Verify(from.roots.Present(), at); err != nil {
		return clockError(err, s.id.clock.Now())
	}
	if s.id.roster.version() == 0 && !next.PinnedIn(s.token) && !s.atMostAddresses(next, heard) {
		return errUnconfirmedRoster
	}
	s.takeTime(next, heard, f)
	now := s.id.clock.Now()
	if err := next.Verify(from.roots.Present(), now); err != nil {
		return s.id.clock.blame(err)
	}
	if s.id.roots == nil { // the node is not enrolled yet, and needs only the time
		return nil
	}
	s.id.roots.learn(from.shown, now)
	return s.id.roster.advance(next)
}

// atMostAddresses reports whether a roster's coordinators answered at most of the addresses with
// which the node enrolled. Without that, one coordinator could give a node a roster of itself alone.
func (s *scout) atMostAddresses(r audit.Roster, heard []testimony) bool {
	names := map[string]bool{}
	for _, t := range heard {
		if r.Lists(t.who.Name, t.who.Key) && slices.Contains(s.id.addresses, t.address) {
			names[t.who.Name] = true
		}
	}
	return len(names) > len(s.id.addresses)/2
}

// takeTime sets a doubted clock by a majority of a roster, and reports whether it did.
func (s *scout) takeTime(r audit.Roster, heard []testimony, f *findings) bool {
	c := s.id.clock
	if !c.doubted.Load() || len(r.Coordinators) == 0 {
		return false
	}
	was := c.Now()
	agreed, err := majorityTime(r, heard)
	if err == nil {
		err = c.borrow(agreed)
	}
	f.timeErr = err
	if !isNear(was, c.Now()) {
		f.clockMoved = true
		s.deps.Log.Warn("the node takes the time from a majority of the coordinators",
			"clock", c.now(), "taken", c.Now())
	}
	return !c.doubted.Load()
}

// ask calls one address. Whatever fails, the testimony then has no reply.
func (s *scout) ask(
	ctx context.Context, address string, patience func(time.Duration) time.Duration,
) (t testimony) {
	var greeted atomic.Pointer[testimony]
	greeted.Store(&testimony{})
	config := seal.ClientTLS(nil, nil, s.id.clock.Now, "h2", nil)
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		t, err := s.greet(cs)
		greeted.Store(&t)
		return err
	}
	conn, err := rpc.Dial(address, dialWithin(patience(inquiryDial), s.deps.Dial), config)
	if err != nil {
		return t
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, patience(inquiryTimeout))
	defer cancel()
	req := &choirv1.CatchUpRequest{Roster: s.id.roster.version(), Nonce: make([]byte, 32)}
	rand.Read(req.Nonce)
	reply, err := choirv1.NewRostersClient(conn).CatchUp(ctx, req)
	t = *greeted.Load()
	t.address, t.heard = address, time.Now()
	if err == nil && seal.VerifyTime(t.who.Key, req.Nonce, reply.TimeMs, reply.TimeSignature) {
		t.reply = reply
	}
	return t
}

// greet checks a handshake at the time at which its certificates were made, because the node's own
// time is in question. Before enrolment the token names the root.
func (s *scout) greet(cs tls.ConnectionState) (testimony, error) {
	t := testimony{shown: cs.PeerCertificates}
	made := func() time.Time { return newestStart(t.shown) }
	if s.id.roots != nil {
		t.roots = s.id.roots.lineage().Learn(t.shown, made())
	} else if err := seal.PinnedTLS(s.token.Root, made, "h2",
		func(l seal.Lineage) { t.roots = l }).VerifyConnection(cs); err != nil {
		return t, err
	}
	err := seal.ClientTLS(nil, t.roots.Present(), made, "h2", func(who seal.Identity) error {
		t.who = who
		return nil
	}).VerifyConnection(cs)
	return t, err
}
