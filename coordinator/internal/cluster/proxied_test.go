package cluster

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/rpc/wsconn"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

// tunnel opens a WebSocket to ada as a proxy would, over plain HTTP if config is nil.
func (s *site) tunnel(t *testing.T, config *tls.Config) net.Conn {
	t.Helper()
	outer, err := net.Dial("tcp", s.address("ada"))
	if err != nil {
		t.Fatal(err)
	}
	_ = outer.SetDeadline(time.Now().Add(tier.Timeout))
	if config != nil {
		config.InsecureSkipVerify = true
		outer = tls.Client(outer, config)
	}
	t.Cleanup(func() { _ = outer.Close() })
	conn, err := wsconn.Open(fixture.Context(t, tier.Timeout), outer, "ada.example:443")
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// A proxy may connect in any usual way. The caller is identified, counted and revoked by the
// certificate inside the WebSocket.
func TestWireAcceptsWebSockets(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]*tls.Config{
		"plain HTTP":       nil,
		"TLS without ALPN": {},
		"TLS for HTTP/1.1": {NextProtos: []string{ProtoHTTP}},
		"TLS for any HTTP": {NextProtos: []string{ProtoGRPC, ProtoHTTP}},
		"TLS 1.2":          {NextProtos: []string{ProtoHTTP}, MaxVersion: tls.VersionTLS12},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "ada")
			ada := s.wire(t, "ada")
			ada.ServerTLS.NextProtos = Protocols()
			ada.Start()
			conn := tls.Client(s.tunnel(t, config),
				seal.ClientTLS(s.nodeCredential(t), s.root.Certificate(), time.Now, ProtoGRPC, nil))
			if err := conn.Handshake(); err != nil {
				t.Fatal(err)
			}
			in, err := ada.queues[ProtoGRPC].Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer in.Close()
			ada.mu.Lock()
			if len(ada.callers) != 1 || len(ada.callers[caller{seal.RoleNode, "till-1"}]) != 1 {
				t.Errorf("the connection counts for %v", ada.callers)
			}
			ada.mu.Unlock()
			ada.Recheck(func(seal.Identity) error { return seal.ErrRevoked })
			if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("after the revocation: %v", err)
			}
		})
	}
}

// Even a coordinator's certificate grants nothing on the outer connection.
func TestOuterConnectionGrantsNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t, "ada", "bob")
	s.wire(t, "ada").Start()
	bob := tls.Certificate{Certificate: s.creds["bob"].Chain, PrivateKey: s.creds["bob"].Key}
	conn := tls.Client(s.tunnel(t, &tls.Config{Certificates: []tls.Certificate{bob}}),
		seal.ClientTLS(nil, s.root.Certificate(), time.Now, ProtoRaft, nil))
	if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a caller without a certificate at raft: %v", err)
	}
}
