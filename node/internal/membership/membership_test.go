package membership

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/testseed"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// testFederation adds the fixtures of this package to the mock federation.
type testFederation struct{ *fedtest.Federation }

func newTestFederation(t testing.TB, cluster string) *testFederation {
	return &testFederation{fedtest.New(t, cluster)}
}

func (p *testFederation) deps(dir string) Deps {
	return Deps{Dir: dir, Box: fedtest.Box(p.T, dir).Sub("identity"), Log: p.Logger(), Dial: p.Dial,
		Now: time.Now, Rand: testseed.Reader(p.T, "node")}
}

// member opens the member in a directory. The member tries the addresses in the given order.
func (p *testFederation) member(dir string, addresses ...string) *Member {
	id, deps := p.Enrolled(dir, addresses...), p.deps(dir)
	deps.Now = id.Clock.Now
	c := transport.New(id, transport.Options{Log: deps.Log, Dial: deps.Dial, Now: deps.Now})
	c.UseOnly(addresses)
	p.T.Cleanup(c.Close)
	return fedtest.Must(Open(id, c, deps))
}

// holding returns a member with a roster.
func (p *testFederation) holding(l *choirv1.RosterLink) *Member {
	r := fedtest.DecodedRoster(l.Roster)
	m := p.member(p.T.TempDir(), identity.AddressesOf(r)...)
	if err := m.id.Roster.Advance(r); err != nil {
		p.T.Fatal(err)
	}
	return m
}

// An enrolled node can load its identity, and renews its certificate halfway through the
// certificate's lifetime.
func TestEnrolledNodeRenewsAtHalfLife(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		p.Registrar("c1")
		if err := Enrol(t.Context(), "node-01", p.Token("c1"), p.deps(dir)); err != nil {
			t.Fatal(err)
		}
		m := p.member(dir, "c1")
		first := m.client.Leaf()
		p.Coordinator("c1", &fedtest.Service{OnRenew: p.Renewer(m.id.Public(), 10*time.Hour)})
		m.RenewIfDue(t.Context())
		if !m.client.Leaf().Equal(first) || !m.RenewalDue().Equal(renewDue(first)) {
			t.Errorf("a fresh certificate was renewed, or is due at %v", m.RenewalDue())
		}
		time.Sleep(time.Until(m.RenewalDue()))
		m.RenewIfDue(t.Context())
		if saved := p.member(dir, "c1").client.Leaf(); time.Until(saved.NotAfter) < 9*time.Hour {
			t.Errorf("the saved certificate ends at %v:\n%s", saved.NotAfter, p.Log)
		}
	})
}
