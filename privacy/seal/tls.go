package seal

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/usererr"
)

// ServerTLS returns the TLS configuration of a coordinator's port. A client certificate is
// optional, because enrolling nodes have none. If there is one, it must verify and pass check,
// which is called at every handshake and covers revocation. The server sends all its roots after
// its certificate, for clients that only know a fingerprint or an earlier root. now is called at
// each handshake. check must not be nil. It runs before the client has proved that it holds the
// key, so it must have no effects.
func ServerTLS(
	cred *Credential, roots Lineage, now func() time.Time, protos []string, check func(Identity) error,
) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: protos, Time: now,
		Certificates:           []tls.Certificate{cred.tls(roots.Certificates()...)},
		ClientAuth:             tls.RequestClientCert,
		SessionTicketsDisabled: true, // a resumed session would not be checked again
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

// ClientTLS returns the TLS configuration of a coordinator's client. It presents cred, if not nil.
// It only accepts a coordinator of the federation and, if want is not nil, only one that want
// accepts.
func ClientTLS(
	cred *Credential, root *x509.Certificate, now func() time.Time, proto string,
	want func(Identity) error,
) *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{proto}, Time: now,
		InsecureSkipVerify: true, // names are roles here; VerifyConnection verifies the chain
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

// ErrIntercepted is the kind of ErrForeign for a server whose certificate no federation issued.
var ErrIntercepted = fmt.Errorf("%w, nor of any other: a proxy or load balancer ends TLS, "+
	"or another service has this address", ErrForeign)

// intercepted reports whether a server's certificates name no identity of choir at all.
func intercepted(cs tls.ConnectionState) bool {
	return !slices.ContainsFunc(cs.PeerCertificates, func(c *x509.Certificate) bool {
		return len(c.URIs) > 0 && c.URIs[0].Scheme == "choir"
	})
}

func verifyServer(
	cs tls.ConnectionState, root *x509.Certificate, now time.Time, proto string,
	want func(Identity) error,
) error {
	if intercepted(cs) {
		return ErrIntercepted
	}
	if cs.NegotiatedProtocol != proto {
		return fmt.Errorf("the server does not speak %s", proto)
	}
	id, err := verifyChain(withoutRoots(cs.PeerCertificates), root, now)
	if err != nil {
		return err
	}
	if id.Role != RoleCoordinator {
		return fmt.Errorf("the server is %s %s: %w", id.Role, id.Name, ErrRole)
	}
	if want != nil {
		return want(id)
	}
	return nil
}

// PinnedTLS returns the TLS configuration for enrolment, when the client has no certificate and
// only knows the fingerprint of a root, possibly an earlier one. learn, if not nil, receives the
// lineage from that root on.
func PinnedTLS(
	fingerprint string, now func() time.Time, proto string, learn func(Lineage),
) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{proto}, Time: now,
		InsecureSkipVerify: true, // VerifyConnection checks the chain up to the pinned root
		VerifyConnection: func(cs tls.ConnectionState) error {
			if intercepted(cs) {
				return ErrIntercepted
			}
			i := slices.IndexFunc(cs.PeerCertificates,
				func(c *x509.Certificate) bool { return Fingerprint(c.Raw) == fingerprint })
			if i < 1 || !isRoot(cs.PeerCertificates[i]) {
				return usererr.WithKind(fmt.Errorf("the server's root is not the one in the token: %w",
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

// PeerIdentity returns the identity of the other side of a connection, verified at the time now.
func PeerIdentity(cs tls.ConnectionState, roots Lineage, now time.Time) (Identity, error) {
	return roots.verify(withoutRoots(cs.PeerCertificates), now)
}

// withoutRoots removes the roots' own certificates that a server sends after its chain. They inform
// clients, but prove nothing.
func withoutRoots(certs []*x509.Certificate) []*x509.Certificate {
	for len(certs) > 0 && isRoot(certs[len(certs)-1]) {
		certs = certs[:len(certs)-1]
	}
	return certs
}
