package coordinator

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/privacy/seal"
)

// rootCache is a lineage of roots, with the state that it was read from.
type rootCache struct {
	present []byte // certificate in the state
	own     *x509.Certificate
	roots   seal.Lineage
}

// roots are the roots by which this coordinator judges certificates. They come from the state.
// Until the state knows the root that certified this coordinator, that root alone counts.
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

// lineageOf returns the roots of a state. They were verified when they were applied, at the times
// in their commands.
func lineageOf(s *state.State) (seal.Lineage, error) {
	var certificates [][]byte
	for _, r := range s.Roots {
		certificates = append(certificates, r.Root, r.Cross)
	}
	if s.Cluster == "" {
		return seal.Lineage{}, fmt.Errorf("the federation is not founded yet")
	}
	return seal.Recall(append(certificates, s.Root)...)
}

// serverTLS is built for each handshake, because certificates and roots may change.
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

// clientTLS is for calls to other coordinators.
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
			err = fmt.Errorf("the server does not speak %s", proto)
		}
		if err == nil && id.Role != seal.RoleCoordinator {
			err = fmt.Errorf("the server is %s: %w", cluster.CallerName(id), seal.ErrRole)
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

// identify returns who is at the other end of a connection.
func (c *Coordinator) identify(cs tls.ConnectionState) (seal.Identity, error) {
	return c.callers.PeerIdentity(cs, c.roots(), c.deps.Now())
}

// identifyAndNote is identify for the wire. It counts a follower's new gRPC connection as a call:
// the followers of a slow leader reconnect, and may give up before they get to send one.
func (c *Coordinator) identifyAndNote(conn tls.ConnectionState) (seal.Identity, error) {
	id, err := c.identify(conn)
	if err == nil && id.Role == seal.RoleCoordinator && conn.NegotiatedProtocol == cluster.ProtoGRPC {
		c.handover.calls.arrived(id.Name)
	}
	return id, err
}
