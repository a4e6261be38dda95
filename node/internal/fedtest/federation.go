// Package fedtest provides mock coordinators for testing a node and its components. They run on an
// in-memory network with real certificates, and each test defines their responses. Start with New.
package fedtest

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"choir.example/internal/rpc"
	"choir.example/internal/testutil/testseed"
	"choir.example/node/internal/identity"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"
)

// Federation holds a test federation's keys and an in-memory network that connects one node to
// honest or malicious coordinators.
type Federation struct {
	T    testing.TB
	Root *seal.Root
	// Past is the chain of root certificates that leads to Root. It is nil until Rotate is first
	// called.
	Past *seal.Lineage
	Log  *logBuffer

	// mu guards the map of listeners (wire), because a test may start a coordinator while the node
	// is connecting.
	mu   sync.Mutex
	wire map[string]*bufconn.Listener
}

// New returns a federation without coordinators.
func New(t testing.TB, cluster string) *Federation {
	t.Helper()
	root, err := seal.NewRoot(cluster, time.Now(), testseed.Reader(t, "root"))
	if err != nil {
		t.Fatal(err)
	}
	return &Federation{T: t, Root: root, wire: map[string]*bufconn.Listener{}, Log: &logBuffer{}}
}

// Key returns a new private key.
func (p *Federation) Key() ed25519.PrivateKey {
	p.T.Helper()
	key, err := seal.NewKey(testseed.Reader(p.T, "keys"))
	if err != nil {
		p.T.Fatal(err)
	}
	return key
}

// Public returns the public half of a key.
func Public(key ed25519.PrivateKey) ed25519.PublicKey { return key.Public().(ed25519.PublicKey) }

// Certify creates a credential with the given role and name.
func (p *Federation) Certify(role seal.Role, name string) *seal.Credential {
	p.T.Helper()
	key := p.Key()
	var chain [][]byte
	var err error
	if role == seal.RoleNode {
		chain, err = p.Issuer("c1").CertifyNode(name, Public(key), time.Now(), 30*24*time.Hour)
	} else {
		chain, err = p.Root.Certify(role, name, Public(key), time.Now(), 30*24*time.Hour)
	}
	if err != nil {
		p.T.Fatal(err)
	}
	return &seal.Credential{Chain: chain, Key: key}
}

// Issuer returns the issuing certificate and key with which the named coordinator certifies nodes.
func (p *Federation) Issuer(name string) *seal.Issuer {
	p.T.Helper()
	key := p.Key()
	cert, err := p.Root.CertifyIssuer(name, Public(key), time.Now(), 30*24*time.Hour)
	if err != nil {
		p.T.Fatal(err)
	}
	return &seal.Issuer{Certificate: cert, Key: key}
}

// Identity returns the identity of an enrolled node with the given coordinator addresses.
func (p *Federation) Identity(name string, addresses ...string) *identity.Identity {
	cred := p.Certify(seal.RoleNode, name)
	return &identity.Identity{Name: name, Key: cred.Key, Chain: cred.Chain, Root: p.Root.Certificate(),
		Addresses: addresses}
}

// Serve serves s at an address with the given credential. The credential may belong to another
// federation or have a role other than coordinator.
func (p *Federation) Serve(address string, cred *seal.Credential, root *seal.Root, s *Service) {
	l := bufconn.Listen(1 << 20)
	p.mu.Lock()
	p.wire[address] = l
	p.mu.Unlock()
	roots := seal.LineageFrom(root.Certificate())
	if p.Past != nil && root == p.Root {
		roots = *p.Past
	}
	config := seal.ServerTLS(cred, roots, time.Now, []string{"h2"},
		func(seal.Identity) error { return nil })
	server := grpc.NewServer(append(rpc.ServerOptions(), grpc.Creds(credentials.NewTLS(config)))...)
	choirv1.RegisterNodesServer(server, s)
	choirv1.RegisterEnrolmentServer(server, s)
	if s.Register != nil {
		s.Register(server)
	}
	if s.Orders != nil {
		choirv1.RegisterOrdersServer(server, s.Orders)
	}
	if s.Heads != nil {
		choirv1.RegisterHeadsServer(server, s.Heads)
	}
	if s.Masking != nil {
		choirv1.RegisterMaskingServer(server, s.Masking)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l)
	}()
	p.T.Cleanup(func() {
		server.Stop()
		<-done
	})
}

// Coordinator starts a mock coordinator that handles requests with s. It returns the coordinator's
// credential.
func (p *Federation) Coordinator(name string, s *Service) *seal.Credential {
	cred := p.Certify(seal.RoleCoordinator, name)
	p.Serve(name, cred, p.Root, s)
	return cred
}

// Rotate replaces the federation's root certificate with a new one, which the old root certifies.
func (p *Federation) Rotate() {
	p.T.Helper()
	next, err := seal.NewRoot("test", time.Now(), testseed.Reader(p.T, "root"))
	if err != nil {
		p.T.Fatal(err)
	}
	cross, err := p.Root.CertifySuccessor(next.Certificate(), time.Now())
	if err != nil {
		p.T.Fatal(err)
	}
	if p.Past == nil {
		l := seal.LineageFrom(p.Root.Certificate())
		p.Past = &l
	}
	l, err := p.Past.Succeed(cross, next.Certificate().Raw, time.Now())
	if err != nil {
		p.T.Fatal(err)
	}
	p.Root, p.Past = next, &l
}

// Token returns a node enrolment token that is valid for an hour.
func (p *Federation) Token(addresses ...string) *seal.Token {
	p.T.Helper()
	token, err := seal.NewToken(seal.RoleNode, p.Root.Fingerprint(), addresses, nil,
		time.Now().Add(time.Hour), testseed.Reader(p.T, "keys"))
	if err != nil {
		p.T.Fatal(err)
	}
	return token
}

// Logger returns a logger that writes to the federation's log.
func (p *Federation) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(p.Log, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// Dial connects over the in-memory network.
func (p *Federation) Dial(ctx context.Context, address string) (net.Conn, error) {
	p.mu.Lock()
	l, ok := p.wire[address]
	p.mu.Unlock()
	if !ok {
		return nil, fmt.Errorf("nobody listens at %s", address)
	}
	return l.DialContext(ctx)
}

// Enrolled loads the identity in a directory and calls OpenTrust and OpenClock on it. If there is
// no identity, it first creates one for node-01 with the given coordinator addresses.
func (p *Federation) Enrolled(dir string, addresses ...string) *identity.Identity {
	p.T.Helper()
	box := Box(p.T, dir).Sub("identity")
	id, err := identity.Load(dir, box)
	if id == nil && err == nil {
		id = p.Identity("node-01", addresses...)
		err = id.Save(dir, box)
	}
	if err == nil {
		err = errors.Join(id.OpenTrust(dir, box, p.Logger()), id.OpenClock(dir, box, time.Now))
	}
	if err != nil {
		p.T.Fatal(err)
	}
	return id
}

// Must returns v, or panics if err is not nil.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
