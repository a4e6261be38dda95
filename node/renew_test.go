package node

import (
	"context"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// expires returns when the certificate in a directory expires.
func expires(t *testing.T, dir string) time.Time {
	t.Helper()
	leaf, err := x509.ParseCertificate(loadTestIdentity(t, dir).Chain[0])
	if err != nil {
		t.Fatal(err)
	}
	return leaf.NotAfter
}

// shorten gives the node a certificate with the given lifetime.
func (n *Node) shorten(t *testing.T, p *testFederation, life time.Duration) {
	t.Helper()
	chain, err := p.Issuer("c1").CertifyNode(n.id.Name, fedtest.Public(n.id.Key), time.Now(), life)
	if err == nil {
		n.id.Chain = chain
		n.client.SetCertificate(chain)
		err = n.id.Save(n.cfg.Dir, n.box)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Over several months, a node renews its certificate halfway through each lifetime, keeps it across
// restarts, and always has a valid one.
func TestCertificatesRenewThemselves(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		s := fedtest.NewPublisher().Service()
		p.Coordinator("c1", s)
		s.OnPoll = fedtest.Hold
		n := p.node(dir, nil, "c1")
		const life = 10 * time.Hour
		n.shorten(t, p, life)
		answer, renewals := p.Renewer(fedtest.Public(n.id.Key), life), 0
		first := expires(t, dir)
		s.OnRenew = func(r *choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
			renewals++
			if left := time.Until(expires(t, dir)); left < life*4/10 || left > life*7/10 {
				t.Errorf("renewal %d with %v left", renewals, left)
			}
			return answer(r)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Hour)
		defer cancel()
		if err := n.Run(ctx); err != nil {
			t.Fatal(err)
		}
		if renewals < 8 || renewals > 15 {
			t.Errorf("%d renewals in 50 hours", renewals)
		}
		if got := expires(t, dir); !got.After(first) || got.Before(time.Now()) {
			t.Errorf("the certificate kept ends at %v", got)
		}
	})
}

// A node whose certificate expired while it was off can renew it, because the request is signed and
// needs no certificate.
func TestExpiredCertificateIsRenewed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		s := fedtest.NewPublisher().Service()
		polled := make(chan struct{}, 1)
		s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
			select {
			case polled <- struct{}{}:
			default:
			}
			return fedtest.Hold(ctx, r)
		}
		n := p.node(dir, nil, "c1")
		time.Sleep(45 * 24 * time.Hour) // the 30-day certificate has expired
		s.OnRenew = p.Renewer(fedtest.Public(n.id.Key), 7*24*time.Hour)
		p.Coordinator("c1", s)
		stop := started(t, n)
		select {
		case <-polled:
		case <-time.After(time.Hour):
			t.Errorf("it does not poll: %s", p.Log)
		}
		stop()
		if left := time.Until(expires(t, dir)); left < 6*24*time.Hour {
			t.Errorf("the new certificate ends in %v", left)
		}
	})
}

// A machine without a correct clock can still connect, by using the time at which its certificate
// was issued.
func TestClockAtBoot(t *testing.T) {
	t.Parallel()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	n := p.node(dir, func(_ *Config, d *Deps) {
		d.Now = func() time.Time {
			return time.Unix(1000,
				0)
		}
	}, "c1")
	if now := n.deps.Now(); time.Since(now) > 2*time.Hour {
		t.Errorf("the node takes it for %v", now)
	}
	if p.Log.Count("level=WARN", "clock appears to be behind") != 1 {
		t.Errorf("the log says %s", p.Log)
	}
	right := p.Enrolled(t.TempDir()).Clock
	if off := time.Since(right.Now()); off.Abs() > time.Minute {
		t.Errorf("a right clock is corrected by %v", off)
	}
}

// Errors about expired certificates mention the machine's clock.
func TestWrongClockIsNamed(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	p := newTestFederation(t, "test")
	r := p.Registrar("c1")
	p.Coordinator("c1", &fedtest.Service{OnEnrol: r.Enrol})
	for name, off := range map[string]time.Duration{"a day behind": -24 * time.Hour,
		"a day ahead": 24 * time.Hour} {
		deps := p.deps()
		deps.Now = func() time.Time { return time.Now().Add(off) }
		err := Enrol(t.Context(), configIn(t.TempDir()), deps, p.Token("c1"))
		if err == nil {
			t.Errorf("%s: enrolled", name)
		}
		nodetest.WantError(t, err, "this machine's clock reads "+deps.Now().UTC().Format("2006-01-02"))
	}
}

// A node's directory belongs to one federation. A token of another federation is rejected, and
// nothing changes.
func TestTokenOfAnotherFederation(t *testing.T) {
	t.Parallel()
	p, other, dir := newTestFederation(t, "test"), newTestFederation(t, "other"), t.TempDir()
	p.node(dir, nil, "c1")
	err := Enrol(t.Context(), func() Config { c := configIn(dir); c.Name = "node-01"; return c }(),
		other.deps(), other.Token("c1"))
	nodetest.WantError(t, err, "belongs to a node of federation test",
		"the token is for a different federation",
		"use another directory")
	if !errors.Is(err, seal.ErrForeign) {
		t.Errorf("%v is not ErrForeign", err)
	}
}

// A second process in the same directory gets a clear error, before it opens ports or the journal.
func TestOneProcessADirectory(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	n := p.node(dir, nil, "c1")
	_, err := New(n.cfg, p.deps())
	nodetest.WantError(t, err, "another process is using this directory")
	if _, err := os.Stat(filepath.Join(dir, controlSocket)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a socket was made: %v", err)
	}
}
