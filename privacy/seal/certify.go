package seal

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"io"
	"math/big"
	"net/url"
	"time"

	"choir.example/internal/encoding/canon"
)

// issuerExtension is the OID of the X.509 extension that marks a coordinator's issuing certificate,
// which may sign only node certificates. The extension is critical, so software that does not
// implement this restriction rejects the certificate. (OIDs under the arc 2.25 need no
// registration.)
var issuerExtension = asn1.ObjectIdentifier{2, 25, 1737461, 9281, 1}

// Root is a federation's root key and its certificate.
type Root struct {
	key  ed25519.PrivateKey
	cert *x509.Certificate
}

// rootLifetime is how long a root certificate is valid.
const rootLifetime = 20 * 365 * 24 * time.Hour

// clockSkew is how far certificates are backdated, to tolerate clocks that are behind.
const clockSkew = 5 * time.Minute

// NewRoot creates the root key and certificate of a new federation.
func NewRoot(cluster string, now time.Time, rand io.Reader) (*Root, error) {
	if err := checkNames(cluster, RoleCoordinator, "root"); err != nil {
		return nil, fmt.Errorf("create root certificate: %w", err)
	}
	key, err := NewKey(rand)
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{
		Subject:   pkix.Name{CommonName: cluster},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(rootLifetime),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	cert, err := certify(t, t, key.Public().(ed25519.PublicKey), key)
	if err != nil {
		return nil, fmt.Errorf("create root certificate of %s: %w", cluster, err)
	}
	return &Root{key, cert}, nil
}

// Certificate returns the root's self-signed certificate. Its subject is the federation's name.
func (r *Root) Certificate() *x509.Certificate { return r.cert }

// Fingerprint returns the root certificate's fingerprint.
func (r *Root) Fingerprint() string { return Fingerprint(r.cert.Raw) }

// Certify issues a certificate to a coordinator, operator, officer or auditor. It returns the
// certificate chain, leaf first and without the root. Nodes are certified by an Issuer instead.
func (r *Root) Certify(
	role Role, name string, key ed25519.PublicKey, now time.Time, life time.Duration,
) ([][]byte, error) {
	if role == RoleNode {
		return nil, fmt.Errorf("certify %s: nodes are certified by a coordinator's issuer, not by the "+
			"root: %w", name, ErrRole)
	}
	leaf, err := leafTemplate(r.cert.Subject.CommonName, role, name, now, life)
	if err != nil {
		return nil, err
	}
	cert, err := certify(leaf, r.cert, key, r.key)
	if err != nil {
		return nil, fmt.Errorf("certify %s %s: %w", role, name, err)
	}
	return [][]byte{cert.Raw}, nil
}

// CertifyIssuer returns an issuing certificate for a coordinator. This is an intermediate CA
// certificate that may sign only node certificates. key must differ from the key that identifies
// the coordinator itself.
func (r *Root) CertifyIssuer(
	name string, key ed25519.PublicKey, now time.Time, life time.Duration,
) ([]byte, error) {
	value, err := asn1.Marshal(string(RoleNode))
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name + " issuer"},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(life),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
		ExtraExtensions: []pkix.Extension{{Id: issuerExtension, Critical: true, Value: value}},
	}
	cert, err := certify(t, r.cert, key, r.key)
	if err != nil {
		return nil, fmt.Errorf("certify issuer of %s: %w", name, err)
	}
	return cert.Raw, nil
}

// Issuer is the key and certificate with which a coordinator certifies nodes.
type Issuer struct {
	Certificate []byte // in DER form, from Root.CertifyIssuer
	Key         ed25519.PrivateKey
}

// CertifyNode issues a certificate to a node. It returns that certificate followed by the issuing
// certificate.
func (i *Issuer) CertifyNode(
	name string, key ed25519.PublicKey, now time.Time, life time.Duration,
) ([][]byte, error) {
	parent, err := x509.ParseCertificate(i.Certificate)
	if err != nil {
		return nil, fmt.Errorf("certify node %s: %w", name, err)
	}
	leaf, err := leafTemplate(parent.Issuer.CommonName, RoleNode, name, now, life)
	if err != nil {
		return nil, err
	}
	cert, err := certify(leaf, parent, key, i.Key)
	if err != nil {
		return nil, fmt.Errorf("certify node %s: %w", name, err)
	}
	return [][]byte{cert.Raw, i.Certificate}, nil
}

func leafTemplate(
	cluster string, role Role, name string, now time.Time, life time.Duration,
) (*x509.Certificate, error) {
	if err := checkNames(cluster, role, name); err != nil {
		return nil, fmt.Errorf("certify %s: %w", role, err)
	}
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(life),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		URIs:        []*url.URL{identityURI(cluster, role, name)},
	}, nil
}

// serial derives a serial number that is unique among an issuer's certificates.
func serial(t *x509.Certificate, key ed25519.PublicKey) *big.Int {
	var w canon.Writer
	w.String(t.Subject.CommonName)
	for _, uri := range t.URIs {
		w.String(uri.String())
	}
	w.Bytes(key)
	w.Int(t.NotBefore.UnixNano())
	w.Int(t.NotAfter.UnixNano())
	sum := sha256.Sum256(w.Buf)
	// Fix the top two bits, so that every serial number is positive and has the same length.
	sum[0] = sum[0]&0x3f | 0x40
	return new(big.Int).SetBytes(sum[:16])
}

func certify(
	t, parent *x509.Certificate, key ed25519.PublicKey, by ed25519.PrivateKey,
) (*x509.Certificate, error) {
	if len(key) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("public key has %d bytes; expected 32", len(key))
	}
	t.SerialNumber = serial(t, key)
	// The random source is nil, because Ed25519 signatures are deterministic.
	der, err := x509.CreateCertificate(nil, t, parent, key, by)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}
