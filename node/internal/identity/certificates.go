package identity

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// Trusted returns the root certificate against which the node verifies its peers.
func (id *Identity) Trusted() *x509.Certificate {
	if id.Roots == nil {
		return id.Root
	}
	return id.Roots.current()
}

// HasOldRoot reports whether the node's certificate was issued under a root certificate that has
// since been replaced.
func (id *Identity) HasOldRoot(chain [][]byte, now time.Time) bool {
	who, err := seal.VerifyChain(chain, id.Trusted(), now)
	return errors.Is(err, seal.ErrForeign) || err == nil &&
		who.Root != seal.Fingerprint(id.Trusted().Raw)
}

// Coordinator verifies that a certificate chain belongs to a coordinator in the roster, and returns
// that coordinator's identity.
func (id *Identity) Coordinator(chain [][]byte, now time.Time) (seal.Identity, error) {
	who, err := id.verified.VerifyChain(chain, id.Trusted(), now)
	if err != nil {
		return who, ClockError(err, now)
	}
	if who.Role != seal.RoleCoordinator {
		return who, fmt.Errorf("the certificate was issued to %s %s, not to a coordinator: %w",
			who.Role, who.Name, seal.ErrRole)
	}
	return who, id.Roster.Check(who)
}

// CheckCertificate checks that a certificate has this node's name, key and federation.
func (id *Identity) CheckCertificate(chain [][]byte, now time.Time) error {
	who, err := seal.VerifyChain(chain, id.Trusted(), now)
	if err != nil {
		return ClockError(err, now)
	}
	if who.Role != seal.RoleNode || who.Name != id.Name ||
		!who.Key.Equal(id.Key.Public().(ed25519.PublicKey)) {
		return fmt.Errorf("the certificate does not match this node; it was issued to %s %s",
			who.Role, who.Name)
	}
	return nil
}

// renewalGracePeriod is how long after expiry a certificate can still be renewed. After that the
// node needs a new token.
const renewalGracePeriod = 30 * 24 * time.Hour

// NeedsReenrolment reports whether the certificate expired too long ago to be renewed. A device
// can renew until the coordinators report that it has expired.
func (id *Identity) NeedsReenrolment(now time.Time) bool {
	leaf, err := x509.ParseCertificate(id.Chain[0])
	return err == nil && now.Sub(leaf.NotAfter) > renewalGracePeriod &&
		!device.IsName(leaf.Subject.CommonName)
}

// Issued returns the latest NotBefore time of the certificates in a chain.
func Issued(chain [][]byte) (t time.Time) {
	for _, der := range chain {
		if c, err := x509.ParseCertificate(der); err == nil && c.NotBefore.After(t) {
			t = c.NotBefore
		}
	}
	return t
}

// NewestStart returns the latest NotBefore time of the given certificates.
func NewestStart(certificates []*x509.Certificate) (t time.Time) {
	for _, c := range certificates {
		if c.NotBefore.After(t) {
			t = c.NotBefore
		}
	}
	return t
}

// ReceiptOf verifies the coordinators' proof that this node has withdrawn from the federation, and
// returns it as an encoded receipt. A majority of the coordinators in the node's roster must have
// signed the proof.
func (id *Identity) ReceiptOf(proof []byte, now time.Time) ([]byte, error) {
	p, err := audit.DecodeProof(proof)
	if err != nil {
		return nil, err
	}
	// If the node has no roster, the verification below fails, so that case needs no check here.
	roster, _ := id.Roster.Latest()
	r := audit.WithdrawalReceipt{Root: id.Trusted().Raw, Coordinators: roster.Coordinators, Proof: p,
		TimeMS: now.UnixMilli()}
	w, err := r.Verify(seal.Fingerprint(r.Root))
	if err == nil {
		err = w.Check(roster.Cluster, id.Public())
	}
	if err != nil {
		return nil, fmt.Errorf("invalid withdrawal proof: %w", ClockError(err, now))
	}
	return r.Encode(), nil
}
