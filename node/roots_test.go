package node

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// handshake connects to the server at an address.
func (n *Node) handshake(t *testing.T, p *testFederation, address string) error {
	t.Helper()
	conn, err := p.deps().Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return tls.Client(conn, n.client.TLS(nil)).HandshakeContext(t.Context())
}

// A node that missed two root rotations connects to a coordinator certified by the newest root. It
// accepts the coordinator, saves the root and renews its own certificate immediately. After that it
// rejects the older roots.
func TestNodeLearnsTheRoots(t *testing.T) {
	t.Parallel()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	first := p.Root
	n := p.node(dir, nil, "c1")
	p.Serve("old", p.Certify(seal.RoleCoordinator, "c1"), first, fedtest.NewPublisher().Service())
	p.Rotate()
	p.Rotate()
	s := fedtest.NewPublisher().Service()
	polled := make(chan struct{}, 1)
	s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
		if !n.id.HasOldRoot(n.client.Certificate(), time.Now()) {
			select {
			case polled <- struct{}{}:
			default:
			}
		}
		return &choirv1.PollReply{}, nil
	}
	s.OnRenew = p.Renewer(fedtest.Public(n.id.Key), time.Hour)
	p.Coordinator("c1", s)
	if err := n.handshake(t, p, "old"); err != nil {
		t.Errorf("before it knows better: %v", err)
	}

	stop := started(t, n)
	select {
	case <-polled:
	case <-time.After(tier.Timeout):
		t.Errorf("it does not poll with a new certificate: %s", p.Log)
	}
	stop()
	if p.Log.Count("the federation has a new root", first.Fingerprint(), p.Root.Fingerprint()) != 1 {
		t.Errorf("it does not say so once: %s", p.Log)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}

	again := p.node(dir, nil, "c1")
	if !again.id.Trusted().Equal(p.Root.Certificate()) {
		t.Error("the newest root is forgotten over a restart")
	}
	if _, err := seal.VerifyChain(again.id.Chain, p.Root.Certificate(), time.Now()); err != nil {
		t.Errorf("the certificate kept: %v", err)
	}
	if err := again.handshake(t, p, "old"); !errors.Is(err, seal.ErrForeign) {
		t.Errorf("a coordinator of the first root: %v", err)
	}
	if err := again.handshake(t, p, "c1"); err != nil {
		t.Errorf("a coordinator of the newest root: %v", err)
	}
	fedtest.Corrupt(t, dir, "roots")
	_ = again.Close()
	nodetest.WantError(t, p.node(dir, nil, "c1").releaseError(), "roots is damaged", "new token")
}

// A node never trusts a foreign root, whatever certificates accompany it.
func TestForgedRootIsNotLearnt(t *testing.T) {
	t.Parallel()
	p, other := newTestFederation(t, "test"), newTestFederation(t, "test")
	n := p.node(t.TempDir(), nil, "c1")
	other.Rotate()
	p.Serve("forged", other.Certify(seal.RoleCoordinator, "c1"), other.Root,
		fedtest.NewPublisher().Service())
	if err := n.handshake(t, p, "forged"); !errors.Is(err, seal.ErrForeign) {
		t.Errorf("a stranger: %v", err)
	}
	n.id.Roots.Learn(append(other.Past.Roots(), p.Root.Certificate()), time.Now())
	if !n.id.Trusted().Equal(p.Root.Certificate()) {
		t.Error("a root was learnt that nobody certified")
	}
}

// A token from before a rotation enrols a node under the newest root. A node that was offline for
// too long can use a token with an unknown root, if a certificate chain leads there from its own
// root.
func TestTokensOverRotations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, other, dir := newTestFederation(t, "test"), newTestFederation(t, "test"), t.TempDir()
		before := p.Token("c1")
		p.Rotate()
		r := p.Registrar("c1")
		cfg := configIn(dir)
		if err := Enrol(t.Context(), cfg, p.deps(), before); err != nil {
			t.Fatal(err)
		}
		if id := loadTestIdentity(t, dir); !id.Root.Equal(p.Root.Certificate()) {
			t.Error("it did not enrol under the newest root")
		}
		if err := Enrol(t.Context(), cfg, p.deps(), p.Token("c1")); err != nil {
			t.Errorf("again, with a token of the newest root: %v", err)
		}
		time.Sleep(45 * 24 * time.Hour)
		p.Rotate()
		p.Rotate()
		p.Registrar("c1")
		other.Registrar("c1")
		if err := Enrol(t.Context(), cfg, other.deps(), other.Token("c1")); !errors.Is(err,
			seal.ErrForeign) && !strings.Contains(err.Error(), "the token is for a different federation") {
			t.Errorf("a federation of the same name: %v", err)
		}
		if err := Enrol(t.Context(), cfg, p.deps(), p.Token("c1")); err != nil {
			t.Errorf("after two more rotations: %v", err)
		}
		if id := loadTestIdentity(t, dir); !id.Root.Equal(p.Root.Certificate()) || len(r.Keys) != 1 {
			t.Errorf("it did not come back under the newest root; %d keys", len(r.Keys))
		}
	})
}
