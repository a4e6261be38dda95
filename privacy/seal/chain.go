package seal

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
	"time"
)

// VerifyChain verifies a certificate chain, leaf first, and returns the identity of its holder. The
// root and all certificates that are used must be valid at the time now. Errors wrap ErrForeign,
// ErrExpired or ErrRole.
//
// The certificates of people and coordinators are signed directly by a root. A node's certificate
// is signed by an issuer, an intermediate CA that may certify only nodes and has no identity of its
// own. If the root key has been rotated, the chain may end with cross certificates, in which each
// old root certifies the next. They let a verifier that has only an old root accept the chain.
//
// The standard library's verifier supports neither roles nor the restriction on issuers, so the
// rules are implemented here.
func VerifyChain(chain [][]byte, root *x509.Certificate, now time.Time) (Identity, error) {
	certs, err := parseAll(chain)
	if err != nil {
		return Identity{}, err
	}
	return verifyChain(certs, root, now)
}

func parseAll(chain [][]byte) ([]*x509.Certificate, error) {
	certs := make([]*x509.Certificate, len(chain))
	for i, der := range chain {
		var err error
		if certs[i], err = x509.ParseCertificate(der); err != nil {
			return nil, fmt.Errorf("%w: %v", ErrForeign, err)
		}
	}
	return certs, nil
}

func verifyChain(
	certs []*x509.Certificate, root *x509.Certificate, now time.Time,
) (Identity, error) {
	holder, crosses, err := splitChain(certs)
	if err != nil {
		return Identity{}, err
	}
	if err := checkTime(root, now); err != nil {
		return Identity{}, fmt.Errorf("root: %w", err)
	}
	by := authority(holder[len(holder)-1], crosses, root, now)
	parent := by
	if len(holder) == 2 {
		parent = holder[1]
		if err := verifyIssuer(parent, by, now); err != nil {
			return Identity{}, err
		}
	}
	if err := verifyLink(holder[0], parent, now); err != nil {
		return Identity{}, err
	}
	if len(holder[0].UnhandledCriticalExtensions) > 0 {
		return Identity{}, fmt.Errorf("the certificate has an unexpected critical extension: %w", ErrRole)
	}
	id, err := identity(holder[0], root.Subject.CommonName)
	if err != nil {
		return Identity{}, err
	}
	if (id.Role == RoleNode) != (len(holder) == 2) {
		return Identity{},
			fmt.Errorf("%s %s was certified by an authority that is not allowed to issue certificates for "+
				"this role: %w",
				id.Role, id.Name, ErrRole)
	}
	id.Root = Fingerprint(root.Raw)
	if by != root {
		id.Root, _ = successor(by)
	}
	return id, nil
}

// splitChain splits a certificate chain into two parts. The first is the leaf, followed by its
// issuing certificate if there is one. The second holds the cross certificates, in which an old
// root certifies the root that replaced it.
func splitChain(certs []*x509.Certificate) (holder, crosses []*x509.Certificate, err error) {
	for i, c := range certs {
		_, cross := successor(c)
		switch {
		case i > 0 && cross:
			crosses = append(crosses, c)
		case len(holder) == i:
			holder = append(holder, c)
		default:
			return nil, nil, fmt.Errorf("in a chain of %d certificates, certificate %d is out of order: %w",
				len(certs), i+1, ErrForeign)
		}
	}
	if len(holder) < 1 || len(holder) > 2 || len(crosses) > maxLinks {
		return nil, nil, fmt.Errorf("a chain of %d certificates has an invalid structure: %w",
			len(certs), ErrForeign)
	}
	return holder, crosses, nil
}

// authority returns the CA certificate whose key signed cert. This is either the given root or,
// after a root key rotation, one of the cross certificates that lead from that root to newer roots.
// If none of them signed cert, authority returns the given root, so that the caller's signature
// check fails.
func authority(
	cert *x509.Certificate, crosses []*x509.Certificate, root *x509.Certificate, now time.Time,
) *x509.Certificate {
	at := root
	for range len(crosses) + 1 {
		if cert.CheckSignatureFrom(at) == nil {
			return at
		}
		i := slices.IndexFunc(crosses,
			func(c *x509.Certificate) bool { return c != at && verifyCross(c, at, now) == nil })
		if i < 0 {
			break
		}
		at = crosses[i]
	}
	return root
}

// VerifyIssuer verifies a coordinator's issuing certificate, which must be valid at the time now,
// and returns its public key. Errors wrap ErrForeign, ErrExpired or ErrRole.
func VerifyIssuer(der []byte, root *x509.Certificate, now time.Time) (ed25519.PublicKey, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrForeign, err)
	}
	if err := verifyIssuer(cert, root, now); err != nil {
		return nil, err
	}
	key, ok := cert.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%s has no Ed25519 key: %w", cert.Subject.CommonName, ErrRole)
	}
	return key, nil
}

// verifyIssuer checks that root signed cert as an issuing certificate that is restricted to nodes.
func verifyIssuer(cert, root *x509.Certificate, now time.Time) error {
	if err := verifyLink(cert, root, now); err != nil {
		return err
	}
	constrained := slices.ContainsFunc(cert.Extensions, func(e pkix.Extension) bool {
		var role string
		rest, err := asn1.Unmarshal(e.Value, &role)
		return e.Id.Equal(issuerExtension) && e.Critical && err == nil && len(rest) == 0 &&
			role == string(RoleNode)
	})
	if !constrained || !cert.IsCA || len(cert.UnhandledCriticalExtensions) != 1 {
		return fmt.Errorf("%s is not an issuing certificate restricted to nodes: %w",
			cert.Subject.CommonName, ErrRole)
	}
	return nil
}

// verifyLink checks that parent signed cert, and that cert is valid at the time now.
func verifyLink(cert, parent *x509.Certificate, now time.Time) error {
	if err := cert.CheckSignatureFrom(parent); err != nil {
		return fmt.Errorf("%w: %v", ErrForeign, err)
	}
	return checkTime(cert, now)
}

func checkTime(cert *x509.Certificate, now time.Time) error {
	if now.Before(cert.NotBefore) || now.After(cert.NotAfter) {
		return fmt.Errorf("%s, valid from %s to %s: %w", cert.Subject.CommonName,
			cert.NotBefore.Format(time.DateTime), cert.NotAfter.Format(time.DateTime), ErrExpired)
	}
	return nil
}
