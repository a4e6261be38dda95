package coordinator

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// rootCache caches the list of current and earlier root certificates, together with the inputs from
// which it was built.
type rootCache struct {
	present []byte // the current root certificate in the replicated state
	own     *x509.Certificate
	roots   seal.Lineage
}

// roots returns the root certificates that this coordinator trusts. They normally come from the
// replicated state. However, a coordinator that has just joined may not find the root of its own
// certificate in the state yet. Until that root appears there, the coordinator trusts no other
// root.
func (c *Coordinator) roots() seal.Lineage {
	s, own := c.replica.State(), c.certificates.Load().root
	if t := c.trustedRoots.Load(); t != nil && bytes.Equal(t.present, s.Root) && t.own == own {
		return t.roots
	}
	t := &rootCache{present: s.Root, own: own, roots: seal.LineageFrom(own)}
	if roots, err := lineageOf(s); err == nil {
		if _, ok := roots.Find(seal.Fingerprint(own.Raw)); ok {
			t.roots = roots
		}
	}
	c.trustedRoots.Store(t)
	return t.roots
}

// lineageOf returns the federation's current and former root certificates. It does not verify them,
// because state.Apply already verified each one when it was added.
func lineageOf(s *state.State) (seal.Lineage, error) {
	var certificates [][]byte
	for _, r := range s.Roots {
		certificates = append(certificates, r.Root, r.Cross)
	}
	if s.Cluster == "" {
		return seal.Lineage{}, fmt.Errorf("the federation has not been created yet")
	}
	return seal.Recall(append(certificates, s.Root)...)
}

// serverTLS returns the server's TLS configuration. The settings are rebuilt for each handshake,
// because certificates and roots may change.
func (c *Coordinator) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: cluster.Protocols(),
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return seal.ServerTLS(c.certificates.Load().credential, c.roots(), c.deps.Now,
				cluster.Protocols(),
				c.admitHandshake), nil
		},
	}
}

// clientTLS returns the TLS configuration for connections to other coordinators.
func (c *Coordinator) clientTLS(proto string, want func(seal.Identity) error) *tls.Config {
	config := seal.ClientTLS(nil, c.certificates.Load().root, c.deps.Now, proto, nil)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		own := c.certificates.Load().credential
		return &tls.Certificate{Certificate: slices.Concat(own.Chain, c.roots().Crosses()),
			PrivateKey: own.Key}, nil
	}
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		id, err := c.identify(cs)
		if err == nil && cs.NegotiatedProtocol != proto {
			err = fmt.Errorf("the server does not support protocol %s", proto)
		}
		if err == nil && id.Role != seal.RoleCoordinator {
			err = fmt.Errorf("the server is %s, not a coordinator: %w", cluster.CallerName(id), seal.ErrRole)
		}
		if err == nil && want != nil {
			err = want(id)
		}
		if err != nil {
			return err
		}
		return c.admitHandshake(id)
	}
	return config
}

// identify verifies and returns the identity of a connection's remote end.
func (c *Coordinator) identify(cs tls.ConnectionState) (seal.Identity, error) {
	return c.callers.PeerIdentity(cs, c.roots(), c.deps.Now())
}

// identifyAndNote is like identify, but also counts a new gRPC connection from another coordinator
// as an incoming call. The leader monitors incoming calls to decide whether to hand over
// leadership. Connections must count, because the followers of a slow leader may keep timing out
// and reconnecting without ever sending a call.
func (c *Coordinator) identifyAndNote(conn tls.ConnectionState) (seal.Identity, error) {
	id, err := c.identify(conn)
	if err == nil && id.Role == seal.RoleCoordinator && conn.NegotiatedProtocol == cluster.ProtoGRPC {
		c.handover.calls.arrived(id.Name)
	}
	return id, err
}
