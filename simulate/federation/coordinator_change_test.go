package federation

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator"
	"choir.example/internal/rpc"
	"choir.example/internal/testutil/memdir"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

// centre is a federation in virtual time with one node and a changing set of coordinators.
type centre struct {
	t       *testing.T
	network *Network
	root    *seal.Root
	stops   map[string]func() // functions that stop the coordinators, by name
	newest  string            // address that the operator connects to
	skipped atomic.Int64      // nanoseconds by which all clocks have been advanced
	shop    node.Config
	wrong   time.Duration // offset of the node's clock
}

func newCentre(t *testing.T) *centre {
	c := &centre{t: t, network: NewMemoryNetwork(), stops: map[string]func(){},
		shop: node.DefaultConfig()}
	c.shop.Name, c.shop.Dir, c.shop.Control = "shop", memdir.New(t), false
	var err error
	c.root, err = seal.NewRoot("test", c.now(), testseed.Reader(t, "root"))
	c.must(err)
	c.start("c1", "127.0.0.1:1", func(cfg coordinator.Config, deps coordinator.Deps) error {
		return coordinator.Found(cfg, deps, c.root)
	})
	return c
}

func (c *centre) now() time.Time { return time.Now().Add(time.Duration(c.skipped.Load())) }

func (c *centre) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *centre) run(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := run(ctx); err != nil && !errors.Is(err, coordinator.ErrRemoved) {
			c.t.Error(err)
		}
	})
	stop = func() { cancel(); wg.Wait() }
	c.t.Cleanup(func() { stop(); time.Sleep(time.Minute) }) // let the gossip timers expire
	return stop
}

func (c *centre) start(name, at string, furnish func(coordinator.Config, coordinator.Deps) error) {
	cfg := coordinator.DefaultConfig()
	cfg.Name, cfg.Cluster, cfg.Dir, cfg.Address = name, "test", memdir.New(c.t), at
	deps := coordinator.Deps{Log: slog.New(slog.DiscardHandler), Dial: c.network.Dialer(name),
		Now: c.now, Rand: testseed.Reader(c.t, name)}
	err := furnish(cfg, deps)
	c.must(err)
	deps.Listener, err = c.network.Relisten(name, at)
	c.must(err)
	replica, err := coordinator.New(cfg, deps)
	c.must(err)
	c.stops[name], c.newest = c.run(replica.Run), at
	time.Sleep(10 * time.Second)
}

func (c *centre) connect() *grpc.ClientConn {
	public, key, _ := ed25519.GenerateKey(nil)
	chain, err := c.root.Certify(seal.RoleOperator, "ops", public, c.now(), time.Hour)
	c.must(err)
	conn, err := rpc.Dial(c.newest, c.network.Dialer("ops"),
		seal.ClientTLS(&seal.Credential{Chain: chain, Key: key}, c.root.Certificate(), c.now, "h2", nil))
	c.must(err)
	c.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (c *centre) operator() choirv1.OperatorsClient { return choirv1.NewOperatorsClient(c.connect()) }

func (c *centre) token(role string) *seal.Token {
	reply, err := c.operator().CreateToken(c.t.Context(),
		&choirv1.CreateTokenRequest{LifetimeMs: 3600_000, Role: role})
	c.must(err)
	token, err := seal.ParseToken(reply.Token)
	c.must(err)
	return token
}

func (c *centre) certify(by *seal.Root, name string, k audit.Keys) *choirv1.CertifiedCoordinator {
	chain, err := by.Certify(seal.RoleCoordinator, name, k.Key, c.now(), coordinator.CertificateLife)
	c.must(err)
	issuer, err := by.CertifyIssuer(name, k.Issuer, c.now(), coordinator.CertificateLife)
	c.must(err)
	return &choirv1.CertifiedCoordinator{Name: name, Chain: chain, Issuer: issuer}
}

// replace adds a coordinator and removes another.
func (c *centre) replace(old, name, at string) {
	ctx, token := c.t.Context(), c.token("coordinator")
	c.start(name, at, func(cfg coordinator.Config, deps coordinator.Deps) error {
		var err error
		deps.Listener, err = c.network.Relisten(name, at)
		c.must(err)
		joined := make(chan error, 1)
		go func() { joined <- coordinator.Join(ctx, cfg, deps, token) }()
		time.Sleep(time.Second)
		list, err := c.operator().ListJoins(ctx, &choirv1.ListJoinsRequest{})
		c.must(err)
		j := list.Joins[0]
		v := c.certify(c.root, name, audit.Keys{Key: j.PublicKey, Issuer: j.IssuerKey})
		_, err = c.operator().ApproveCoordinator(ctx,
			&choirv1.ApproveCoordinatorRequest{Name: name, Chain: v.Chain, Issuer: v.Issuer})
		c.must(err)
		return <-joined
	})
	_, err := c.operator().RemoveCoordinator(ctx, &choirv1.RemoveCoordinatorRequest{Name: old})
	c.must(err)
	time.Sleep(10 * time.Second)
	c.stops[old]()
}

func (c *centre) rotate() {
	next, err := seal.NewRoot("test", c.now(), testseed.Reader(c.t, "root"))
	c.must(err)
	old := sha256.Sum256(c.root.Certificate().Raw)
	req := &choirv1.RotateRootRequest{Old: old[:], Root: next.Certificate().Raw}
	req.Cross, err = c.root.CertifySuccessor(next.Certificate(), c.now())
	c.must(err)
	list, err := c.operator().ListCertificates(c.t.Context(), &choirv1.ListCertificatesRequest{})
	c.must(err)
	for _, v := range list.Coordinators {
		keys, err := audit.Issued(v.Chain, v.Issuer)
		c.must(err)
		req.Coordinators = append(req.Coordinators, c.certify(next, v.Name, keys))
	}
	_, err = c.operator().RotateRoot(c.t.Context(), req)
	c.must(err)
	c.root = next
	time.Sleep(5 * time.Second)
}

// restore discards the only coordinator, and restores a new one from its backup.
func (c *centre) restore(lost, name, at string) {
	var backup bytes.Buffer
	stream, err := choirv1.NewUpkeepClient(c.connect()).Backup(c.t.Context(), &choirv1.BackupRequest{})
	c.must(err)
	for chunk, err := stream.Recv(); !errors.Is(err, io.EOF); chunk, err = stream.Recv() {
		c.must(err)
		backup.Write(chunk.Data)
	}
	c.stops[lost]()
	c.start(name, at, func(cfg coordinator.Config, deps coordinator.Deps) error {
		_, err := coordinator.Restore(cfg, deps, c.root, &backup, 0)
		return err
	})
}

// openShop starts the node with a token, and waits until it is ready.
func (c *centre) openShop(token *seal.Token) (n *node.Node, stop func()) {
	c.t.Helper()
	deps := node.Deps{Log: slog.New(slog.NewTextHandler(c.t.Output(), nil)), Rand: testseed.Reader(c.t, "keys"),
		Dial: c.network.Dialer("shop"), Now: func() time.Time { return c.now().Add(c.wrong) }}
	c.must(node.Enrol(c.t.Context(), c.shop, deps, token))
	n, err := node.New(c.shop, deps)
	c.must(err)
	stop = c.run(func(ctx context.Context) error { return errors.Join(n.Run(ctx), n.Close()) })
	c.wantReady(n)
	return n, stop
}

func (c *centre) wantReady(n *node.Node) {
	c.t.Helper()
	time.Sleep(time.Minute)
	s, err := n.Status()
	c.must(err)
	if s.NotReady != "" || !slices.Contains(s.Coordinators, c.newest) ||
		s.CertificateExpires.Before(c.now()) {
		c.t.Fatalf("at %v: %+v", c.now(), s)
	}
}

const (
	aDay  = 24 * time.Hour
	aYear = 365 * aDay
)

// The node gets its original token at every start, as it would from a service manager, unless the
// test case provides a new token.
func TestNodeReturnsToOtherCoordinators(t *testing.T) {
	tier.Long.Require(t)
	replaceAll := func(c *centre) {
		c.replace("c1", "c2", "127.0.0.2:1")
		c.replace("c2", "c3", "127.0.0.1:1")
	}
	for name, story := range map[string]struct {
		meanwhile func(*centre)
		newToken  bool
	}{
		"all replaced": {meanwhile: replaceAll},
		"without a clock": {meanwhile: func(c *centre) {
			c.skipped.Add(int64(20 * aDay))
			c.rotate()
			replaceAll(c)
			c.wrong = -30 * aYear
		}},
		"restored between rotations": {meanwhile: func(c *centre) {
			c.rotate()
			c.restore("c1", "c2", "127.0.0.2:1")
			c.replace("c2", "c3", "127.0.0.1:1")
			c.rotate()
		}},
		"no address left": {newToken: true, meanwhile: func(c *centre) {
			c.replace("c1", "c2", "127.0.0.2:1")
			c.rotate()
		}},
		"eight years without a clock": {newToken: true, meanwhile: func(c *centre) {
			c.skipped.Add(int64(4 * aYear))
			c.replace("c1", "c2", "127.0.0.2:1")
			c.skipped.Add(int64(4 * aYear))
			c.wrong = -38 * aYear
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCentre(t)
				first := c.token("node")
				_, stop := c.openShop(first)
				stop()
				story.meanwhile(c)
				if story.newToken {
					_, stop = c.openShop(c.token("node"))
					stop()
				}
				c.openShop(first)
			})
		})
	}
}

func TestRunningNodeFollowsTheOnlyCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCentre(t)
		token := c.token("node")
		_, stop := c.openShop(token)
		c.replace("c1", "c2", "127.0.0.2:1")
		c.replace("c2", "c3", "127.0.0.3:1")
		stop()
		c.openShop(token)
	})
}

// Each node enrols with a wrong clock, and keeps working after its first certificates have expired.
func TestNodeWithAWrongClockStays(t *testing.T) {
	tier.Long.Require(t)
	for _, wrong := range []time.Duration{-30 * aYear, -2 * time.Hour, 2 * time.Hour, 70 * aYear} {
		synctest.Test(t, func(t *testing.T) {
			c := newCentre(t)
			c.wrong = wrong
			token := c.token("node")
			n, stop := c.openShop(token)
			for _, days := range []time.Duration{4, 8} {
				c.skipped.Add(int64(days * aDay))
				c.wantReady(n)
			}
			stop()
			c.openShop(token)
		})
	}
}

func TestNodeRecoversFromTheCoordinatorsWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCentre(t)
		token := c.token("node")
		for _, ahead := range []time.Duration{0, 10 * aDay, 0} {
			c.skipped.Store(int64(ahead))
			c.wrong = -ahead
			_, stop := c.openShop(token)
			stop()
		}
	})
}
