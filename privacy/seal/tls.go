package seal

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/usererr"
)

// ServerTLS returns the TLS configuration for a coordinator's listener. A client certificate is
// optional, because enrolling nodes have none. If a client presents one, it must be valid, and the
// `check` callback must accept it. The server sends all of the federation's root certificates after
// its own certificate. Clients need these roots if they know only a root's fingerprint or an
// earlier root.
//
// The `now` and `check` callbacks are called at each handshake. `check` must not be nil, and must
// reject revoked certificates. It runs before the client has proved possession of its key, so it
// must have no side effects.
func ServerTLS(
	cred *Credential, roots Lineage, now func() time.Time, protos []string, check func(Identity) error,
) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: protos, Time: now,
		Certificates: []tls.Certificate{cred.tls(roots.Certificates()...)},
		ClientAuth:   tls.RequestClientCert,
		// Disable session resumption, because the client's certificate would not be checked again
		// in a resumed session.
		SessionTicketsDisabled: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if cs.NegotiatedProtocol == "" {
				return fmt.Errorf("no application protocol was negotiated")
			}
			if len(cs.PeerCertificates) == 0 {
				return nil
			}
			id, err := PeerIdentity(cs, roots, now())
			if err != nil {
				return err
			}
			return check(id)
		},
	}
}

// ClientTLS returns the TLS configuration for connecting to a coordinator. If cred is not nil, it
// is used as the client certificate. The handshake succeeds only if the server is a coordinator of
// the federation. The optional callback `want` receives the coordinator's identity, and can reject
// it by returning an error.
func ClientTLS(
	cred *Credential, root *x509.Certificate, now func() time.Time, proto string,
	want func(Identity) error,
) *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{proto}, Time: now,
		// Skip the standard verification, including the host name check. VerifyConnection checks
		// the server's certificate chain and role instead.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			return verifyServer(cs, root, now(), proto, want)
		},
	}
	if cred != nil {
		own := cred.tls()
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate,
			error) {
			return &own, nil
		}
	}
	return c
}

// ErrIntercepted is returned if a server's certificate was not issued by any choir federation. It
// wraps ErrForeign.
var ErrIntercepted = fmt.Errorf("%w or to any other federation: a proxy or load balancer is "+
	"terminating TLS, or another service is listening on this address", ErrForeign)

// Intercepted reports whether none of a server's certificates contains a choir identity.
func Intercepted(cs tls.ConnectionState) bool {
	return !slices.ContainsFunc(cs.PeerCertificates, func(c *x509.Certificate) bool {
		return len(c.URIs) > 0 && c.URIs[0].Scheme == "choir"
	})
}

func verifyServer(
	cs tls.ConnectionState, root *x509.Certificate, now time.Time, proto string,
	want func(Identity) error,
) error {
	if cs.NegotiatedProtocol != proto {
		return fmt.Errorf("the server does not support the protocol %s", proto)
	}
	id, err := verifyChain(withoutRoots(cs.PeerCertificates), root, now)
	if err != nil {
		return err
	}
	if id.Role != RoleCoordinator {
		return fmt.Errorf("the server is %s %s, not a coordinator: %w", id.Role, id.Name, ErrRole)
	}
	if want != nil {
		return want(id)
	}
	return nil
}

// PinnedTLS returns the TLS configuration for enrolment. An enrolling client has no certificate. It
// knows only the fingerprint of a current or earlier root certificate. The optional callback
// `learn` receives that root certificate and its verified successors.
func PinnedTLS(
	fingerprint string, now func() time.Time, proto string, learn func(Lineage),
) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{proto}, Time: now,
		// Skip the standard verification. VerifyConnection instead checks that the server's
		// certificate chain leads to the root with the given fingerprint.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			i := slices.IndexFunc(cs.PeerCertificates,
				func(c *x509.Certificate) bool { return Fingerprint(c.Raw) == fingerprint })
			if i < 1 || !isRoot(cs.PeerCertificates[i]) {
				return usererr.WithKind(fmt.Errorf("the server's root certificate does not match the token: %w",
					ErrForeign), ErrUnfitToken)
			}
			root := cs.PeerCertificates[i]
			if err := verifyServer(cs, root, now(), proto, nil); err != nil {
				return err
			}
			if learn != nil {
				learn(LineageFrom(root).Learn(cs.PeerCertificates, now()))
			}
			return nil
		},
	}
}

// PeerIdentity returns the identity of a connection's peer, verified at the time now.
func PeerIdentity(cs tls.ConnectionState, roots Lineage, now time.Time) (Identity, error) {
	return roots.verify(withoutRoots(cs.PeerCertificates), now)
}

// withoutRoots removes the self-signed root certificates that a server sends after its chain. They
// are informational, and must not be used for verification.
func withoutRoots(certs []*x509.Certificate) []*x509.Certificate {
	for len(certs) > 0 && isRoot(certs[len(certs)-1]) {
		certs = certs[:len(certs)-1]
	}
	return certs
}
