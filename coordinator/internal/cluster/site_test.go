package cluster

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/testutil/freeport"
	"choir.example/privacy/seal"
)

// site holds a federation's certificates and coordinator addresses, for tests of the layers below
// the gRPC services.
type site struct {
	root    *seal.Root
	voters  []Voter
	creds   map[string]*seal.Credential
	revoked map[string]bool
	listen  func(address string) (net.Listener, error)
	dial    func(ctx context.Context, address string) (net.Conn, error)
}

func newSite(t *testing.T, names ...string) *site {
	t.Helper()
	root, creds := fixture.Credentials(t, names...)
	s := &site{root: root, creds: creds, revoked: map[string]bool{}}
	s.listen = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	s.dial = func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	for _, name := range names {
		s.voters = append(s.voters,
			Voter{Name: name, Address: freeport.Address(t), Chain: creds[name].Chain})
	}
	return s
}

// newSiteInMemory is newSite without sockets, for tests inside synctest.Test.
func newSiteInMemory(t *testing.T, names ...string) *site {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // let Raft's timers expire in virtual time
	s, network := newSite(t, names...), &fixture.Network{}
	s.listen, s.dial = network.Listen, network.Dial
	return s
}

func (s *site) address(name string) string {
	for _, v := range s.voters {
		if v.Name == name {
			return v.Address
		}
	}
	return ""
}

// wire creates a coordinator's Wire, which is listening but not started.
func (s *site) wire(t *testing.T, name string) *Wire {
	t.Helper()
	l, err := s.listen(s.address(name))
	if err != nil {
		t.Fatal(err)
	}
	admit := func(id seal.Identity) error {
		if s.revoked[id.Name] {
			return seal.ErrRevoked
		}
		return nil
	}
	root := s.root.Certificate()
	w := &Wire{
		Allowed: func(proto string, role seal.Role) bool {
			return proto == ProtoGRPC || role == seal.RoleCoordinator
		},
		Listener: l, Log: fixture.DiscardLogger(), CountRefused: func() {},
		Address: Address(s.address(name)),
		DialTCP: s.dial,
		ServerTLS: seal.ServerTLS(s.creds[name], seal.LineageFrom(root), time.Now,
			[]string{ProtoGRPC, ProtoRaft, ProtoGossip}, admit),
		ClientTLS: func(proto string, want func(seal.Identity) error) *tls.Config {
			return seal.ClientTLS(s.creds[name], root, time.Now, proto, want)
		},
		Identify: func(cs tls.ConnectionState) (seal.Identity, error) {
			return seal.PeerIdentity(cs, seal.LineageFrom(root), time.Now())
		},
	}
	w.Prepare()
	t.Cleanup(w.Close)
	return w
}
