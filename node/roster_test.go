package node

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/slow"
	"choir.example/internal/testutil/slowline"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// A coordinator outside the roster is refused in handshakes, as a recipient of updates and as a
// signer of receipts, even with a valid certificate.
func TestRemovedCoordinatorIsRefused(t *testing.T) {
	p := newTestFederation(t, "test")
	stays, removed := p.Coordinator("c1", fedtest.NewPublisher().Service()),
		p.Coordinator("c2", fedtest.NewPublisher().Service())
	n := p.node(t.TempDir(), nil, "c1", "c2")
	handshake := func(address string) error {
		conn, err := p.deps().Dial(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return tls.Client(conn, n.client.TLS(nil)).HandshakeContext(t.Context())
	}
	if err := handshake("c2"); err != nil {
		t.Fatalf("before the roster: %v", err)
	}
	n.member.UpdateRoster(context.Background(), &choirv1.PollReply{Roster: fedtest.RosterOf(3, map[string]*seal.Credential{"c1": stays}, "c1")})
	if err := handshake("c1"); err != nil {
		t.Errorf("the one that stays: %v", err)
	}
	if err := handshake("c2"); !errors.Is(err, identity.ErrNotListed) {
		t.Errorf("the removed one: %v", err)
	}
	keys := []*choirv1.EpochKey{fedtest.EpochKey(t, stays, "test", "c1", nil),
		fedtest.EpochKey(t, removed, "test", "c2", nil)}
	to, err := recipients(n.id, "test", keys, n.deps)
	if err != nil || !slices.Equal(to, []string{keys[0].Recipient}) {
		t.Errorf("sealed to %v, %v", to, err)
	}
	_, err = recipients(n.id, "test", keys[1:], n.deps)
	nodetest.WantError(t, err, "no usable epoch key")
	h := fedtest.Header("node-01")
	_, err = verifyAnswer(n.id, n.deps, h, [32]byte{1},
		fedtest.SignedReceipt(removed, "c2", fedtest.ReceiptFor(h, [32]byte{1})))
	if !errors.Is(err, identity.ErrNotListed) {
		t.Errorf("its receipt: %v", err)
	}
}

// holding returns a node with a roster.
func (p *testFederation) holding(l *choirv1.RosterLink, tune func(*Config, *Deps)) *Node {
	r := fedtest.DecodedRoster(l.Roster)
	n := p.node(p.T.TempDir(), tune, identity.AddressesOf(r)...)
	if err := n.id.Roster.Advance(r); err != nil {
		p.T.Fatal(err)
	}
	return n
}

// A node that cannot follow five coordinators moves at most 3 MB a day, also on the first, when it
// tries most often.
func TestNodeThatRefusesARosterIsQuiet(t *testing.T) {
	slow.Proof(t)
	const all, day = "c1 c2 c3 c4 c5", 24 * time.Hour
	for name, x := range map[string]struct {
		known string // coordinators that are still in the node's roster
		links uint64
		age   time.Duration // of its certificate, which lasts 30 days
	}{
		"a long chain":       {"c1 c2", 10, 0},
		"only strangers":     {"", 1, 0},
		"its renewal is due": {"", 1, 20 * day},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestFederation(t, "test")
			old, now := p.Crew(), p.Crew()
			for name := range strings.FieldsSeq(x.known) {
				now[name] = old[name]
			}
			var chain []*choirv1.RosterLink
			for i := range x.links {
				chain = append(chain, now.Link(9+i, all))
			}
			for name, cred := range now {
				p.ServeRosters(name, &fedtest.RosterServer{Cred: cred, Chain: chain})
			}
			var line slowline.Line
			n := p.holding(old.Link(5, all), func(_ *Config, deps *Deps) { deps.Dial = line.Over(deps.Dial) })
			time.Sleep(x.age)
			ctx, cancel := context.WithTimeout(t.Context(), day)
			defer cancel()
			if err := n.Run(ctx); err != nil {
				t.Fatal(err)
			}
			got := line.Traffic()
			t.Logf("%s: %+v", name, got)
			if got.Up+got.Down > 3e6 || n.member.Trouble() == nil {
				t.Errorf("%s: want at most 3 MB and a reason; it has %v", name, n.member.Trouble())
			}
		})
	}
}
