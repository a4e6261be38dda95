package seal

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"
)

// When the root key is rotated, the old root issues a cross certificate for the new root's key. The
// cross certificate has a critical extension that contains the SHA-256 of the new root's
// self-signed certificate. The cross certificate and the self-signed certificate together form a
// link. A sequence of such links leads from any earlier root to the current root.

// successorExtension is the OID of the X.509 extension that marks a cross certificate. When the
// root key is rotated, the old root signs such a certificate to identify the new root. The
// certificate grants no other role.
var successorExtension = asn1.ObjectIdentifier{2, 25, 1737461, 9281, 2}

// maxLinks is the maximum number of root key rotations that one certificate chain may span. It
// limits the work of verifying a chain from an untrusted peer.
const maxLinks = 32

// CertifySuccessor returns a cross certificate, in which this root certifies the root that replaces
// it in a key rotation. Both roots must belong to the same federation.
func (r *Root) CertifySuccessor(next *x509.Certificate, now time.Time) ([]byte, error) {
	key, ok := next.PublicKey.(ed25519.PublicKey)
	if own := r.cert.Subject.CommonName; !ok || next.Subject.CommonName != own {
		return nil, fmt.Errorf("certify the next root: the new root belongs to federation %q, not %q: %w",
			next.Subject.CommonName, own, ErrForeign)
	}
	names := sha256.Sum256(next.Raw)
	t := &x509.Certificate{
		Subject: next.Subject, NotBefore: now.Add(-clockSkew), NotAfter: r.cert.NotAfter,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		ExtraExtensions: []pkix.Extension{{Id: successorExtension, Critical: true, Value: names[:]}},
	}
	cert, err := certify(t, r.cert, key, r.key)
	if err != nil {
		return nil, fmt.Errorf("certify the next root of %s: %w", r.cert.Subject.CommonName, err)
	}
	return cert.Raw, nil
}

// successor returns the fingerprint of the new root that a cross certificate certifies. (An old
// root issues a cross certificate when the root key is rotated.) ok is false if cert is not a cross
// certificate.
func successor(cert *x509.Certificate) (fingerprint string, ok bool) {
	i := slices.IndexFunc(cert.Extensions,
		func(e pkix.Extension) bool { return e.Id.Equal(successorExtension) })
	if i < 0 || !cert.Extensions[i].Critical || len(cert.Extensions[i].Value) != sha256.Size ||
		!cert.IsCA || len(cert.URIs) > 0 || len(cert.UnhandledCriticalExtensions) != 1 {
		return "", false
	}
	return hex.EncodeToString(cert.Extensions[i].Value), true
}

// isRoot reports whether cert is a root certificate: a self-signed CA certificate without
// constraints.
func isRoot(cert *x509.Certificate) bool {
	_, ok := cert.PublicKey.(ed25519.PublicKey)
	return ok && cert.IsCA && len(cert.URIs) == 0 && len(cert.UnhandledCriticalExtensions) == 0 &&
		cert.CheckSignatureFrom(cert) == nil
}

// ParseRoot parses and checks a root's self-signed certificate.
func ParseRoot(der []byte) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("%w: root: %v", ErrForeign, err)
	}
	if !isRoot(cert) {
		return nil, fmt.Errorf("%s is not a self-signed root certificate with an Ed25519 key: %w",
			cert.Subject.CommonName, ErrRole)
	}
	return cert, nil
}

// Lineage is the sequence of a federation's root certificates, oldest first. Each root is certified
// by its predecessor.
type Lineage struct {
	roots []*x509.Certificate
	// crosses[i] is the cross certificate in which roots[i] certifies its replacement, roots[i+1].
	crosses []*x509.Certificate
}

// LineageFrom returns a Lineage (a history of root certificates) that contains only the given root.
func LineageFrom(root *x509.Certificate) Lineage {
	return Lineage{roots: []*x509.Certificate{root}}
}

// Present returns the current (newest) root.
func (l Lineage) Present() *x509.Certificate { return l.roots[len(l.roots)-1] }

// Roots lists the roots, oldest first.
func (l Lineage) Roots() []*x509.Certificate { return slices.Clone(l.roots) }

// Len returns the number of roots.
func (l Lineage) Len() int { return len(l.roots) }

// Succeed returns a copy of the lineage with a new root certificate appended, as after a root key
// rotation. `cross` is the certificate in which the current root certifies the new root. That
// certificate must be valid at the time `now`.
func (l Lineage) Succeed(cross, root []byte, now time.Time) (Lineage, error) {
	next, err := ParseRoot(root)
	if err != nil {
		return l, err
	}
	link, err := x509.ParseCertificate(cross)
	if err != nil {
		return l, fmt.Errorf("cross certificate: %w: %v", ErrForeign, err)
	}
	return l.succeed(link, next, now)
}

func (l Lineage) succeed(cross, next *x509.Certificate, now time.Time) (Lineage, error) {
	old := l.Present()
	if err := verifyCross(cross, old, now); err != nil {
		return l, err
	}
	names, _ := successor(cross)
	switch {
	case names != Fingerprint(next.Raw) || !next.PublicKey.(ed25519.PublicKey).Equal(cross.PublicKey):
		return l, fmt.Errorf("the cross certificate is not for root %.16s: %w",
			Fingerprint(next.Raw), ErrForeign)
	case next.Subject.CommonName != old.Subject.CommonName:
		return l, fmt.Errorf("the next root belongs to federation %q, not %q: %w",
			next.Subject.CommonName,
			old.Subject.CommonName, ErrForeign)
	case next.PublicKey.(ed25519.PublicKey).Equal(old.PublicKey):
		return l, fmt.Errorf("the next root has the same key as the previous root: %w", ErrRole)
	}
	if err := checkTime(next, now); err != nil {
		return l, fmt.Errorf("the next root: %w", err)
	}
	return Lineage{append(slices.Clone(l.roots), next), append(slices.Clone(l.crosses), cross)}, nil
}

// verifyCross checks that `cross` is a valid cross certificate that was signed by the root `by`. A
// root issues a cross certificate to certify the root that replaces it.
func verifyCross(cross, by *x509.Certificate, now time.Time) error {
	if err := verifyLink(cross, by, now); err != nil {
		return fmt.Errorf("cross certificate: %w", err)
	}
	if _, ok := successor(cross); !ok || cross.Subject.CommonName != by.Subject.CommonName {
		return fmt.Errorf("%s is not a valid cross certificate: %w",
			cross.Subject.CommonName, ErrRole)
	}
	return nil
}

// Crosses returns the cross certificates, in which each root certifies its replacement, newest
// first. Append them to a certificate chain, so that a peer that has only an earlier root can
// verify the chain.
func (l Lineage) Crosses() (out [][]byte) {
	for _, c := range slices.Backward(l.crosses) {
		out = append(out, c.Raw)
	}
	return out
}

// Certificates returns the cross certificates followed by the roots, each newest first. A peer can
// pass them to Learn to reconstruct the lineage.
func (l Lineage) Certificates() [][]byte {
	out := l.Crosses()
	for _, r := range slices.Backward(l.roots) {
		out = append(out, r.Raw)
	}
	return out
}

// Row serialises the lineage as a list of certificates, which the function Recall can parse. The
// list holds the root certificates, oldest first. Between each root and the next is the cross
// certificate that links the two.
func (l Lineage) Row() (out [][]byte) {
	for i, r := range l.roots {
		out = append(out, r.Raw)
		if i < len(l.crosses) {
			out = append(out, l.crosses[i].Raw)
		}
	}
	return out
}

// Recall parses the list of root certificates that Lineage.Row returns. Use it only for a list that
// was verified earlier. Recall checks the signatures again, but accepts certificates that have
// expired since the root was rotated.
func Recall(certificates ...[]byte) (Lineage, error) {
	certs, err := parseAll(certificates)
	if err != nil || len(certs)%2 == 0 {
		return Lineage{}, fmt.Errorf("the %d certificates do not form a sequence of roots: %w",
			len(certificates),
			errors.Join(ErrForeign, err))
	}
	l := LineageFrom(certs[0])
	for i := 1; i < len(certs); i += 2 {
		if l, err = l.succeed(certs[i], certs[i+1], certs[i].NotBefore.Add(clockSkew)); err != nil {
			return Lineage{}, err
		}
	}
	return l, nil
}

// Learn returns the lineage extended by any newer root certificates in certs. A root is added only
// if certs also contains a valid cross certificate for it from the preceding root. All other
// certificates are ignored.
func (l Lineage) Learn(certs []*x509.Certificate, now time.Time) Lineage {
	for range min(len(certs), maxLinks) {
		next, ok := l.step(certs, now)
		if !ok {
			return l
		}
		l = next
	}
	return l
}

func (l Lineage) step(certs []*x509.Certificate, now time.Time) (Lineage, bool) {
	for _, cross := range certs {
		names, ok := successor(cross)
		if !ok {
			continue
		}
		for _, root := range certs {
			if Fingerprint(root.Raw) != names || !isRoot(root) || l.has(root) {
				continue
			}
			if next, err := l.succeed(cross, root, now); err == nil {
				return next, true
			}
		}
	}
	return l, false
}

func (l Lineage) has(root *x509.Certificate) bool {
	return slices.ContainsFunc(l.roots,
		func(r *x509.Certificate) bool { return bytes.Equal(r.Raw, root.Raw) })
}

// Find returns the root with the given fingerprint, and whether the lineage contains it.
func (l Lineage) Find(fingerprint string) (*x509.Certificate, bool) {
	for _, r := range l.roots {
		if Fingerprint(r.Raw) == fingerprint {
			return r, true
		}
	}
	return nil, false
}

// VerifyChain is like the package-level function of the same name, but accepts any root certificate
// in the lineage. The result's Root field identifies the root that certified the chain.
func (l Lineage) VerifyChain(chain [][]byte, now time.Time) (Identity, error) {
	certs, err := parseAll(chain)
	if err != nil {
		return Identity{}, err
	}
	return l.verify(certs, now)
}

func (l Lineage) verify(certs []*x509.Certificate, now time.Time) (id Identity, err error) {
	for i, root := range slices.Backward(l.roots) {
		got, why := verifyChain(certs, root, now)
		if why == nil {
			return got, nil
		}
		if i == len(l.roots)-1 || errors.Is(err, ErrForeign) {
			// Keep the first error other than ErrForeign. ErrForeign is less informative, because
			// the chain may simply belong to another root in the lineage.
			err = why
		}
	}
	return id, err
}
