package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/privacy/seal"
)

// Records about roots, renewed certificates and officers, and their rules, which the replicated
// state and the verifier share.

// RootRotated replaces the present root. The new root certifies every coordinator's keys.
type RootRotated struct {
	Old          [32]byte // SHA-256 of the replaced root's certificate
	Root, Cross  []byte   // certificate of the new root, and the old root's certificate for it, DER
	Coordinators []Certified
	// whether the old root's certificates for people and nodes become void, with unused tokens
	Retired bool
	TimeMS  int64
}

// Certified is a new certification of a coordinator's two keys.
type Certified struct {
	Name   string
	Chain  [][]byte
	Issuer []byte // issuing certificate, DER
}

// CoordinatorRenewed gives a coordinator new certificates, by the present root, for its present
// keys.
type CoordinatorRenewed struct {
	Certified
	TimeMS int64
}

// OfficerAdmitted admits an officer's key, signed by the root. If Replaces is set, that key no
// longer counts.
type OfficerAdmitted struct {
	Key, Replaces [32]byte // SHA-256 of public keys; Replaces may be zero
	Name          string
	Signature     []byte
}

func (r *RootRotated) visit(v visitor) {
	v.digest(&r.Old)
	v.bytes(&r.Root)
	v.bytes(&r.Cross)
	list(v, &r.Coordinators, func(c *Certified) { c.visit(v) })
	v.bool(&r.Retired)
	v.int(&r.TimeMS)
}

func (c *Certified) visit(v visitor) {
	v.str(&c.Name)
	list(v, &c.Chain, v.bytes)
	v.bytes(&c.Issuer)
}

func (r *CoordinatorRenewed) visit(v visitor) {
	r.Certified.visit(v)
	v.int(&r.TimeMS)
}

func (r *OfficerAdmitted) visit(v visitor) {
	v.digest(&r.Key)
	v.digest(&r.Replaces)
	v.str(&r.Name)
	v.bytes(&r.Signature)
}

// Keys are the two keys of a coordinator.
type Keys struct {
	Key    []byte
	Issuer []byte // nil if unknown, as for founders, whose issuing certificates are not recorded
}

// CheckRotation checks that the present root certified the next one, which certified the keys of
// all coordinators, and returns the next root.
func CheckRotation(
	present *x509.Certificate, r *RootRotated, coordinators map[string]Keys,
) (*x509.Certificate, error) {
	if r.Old != sha256.Sum256(present.Raw) {
		return nil, fmt.Errorf("the present root is %s, not %x", seal.Fingerprint(present.Raw), r.Old)
	}
	now := time.UnixMilli(r.TimeMS)
	roots, err := seal.LineageFrom(present).Succeed(r.Cross, r.Root, now)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(coordinators))
	if !slices.EqualFunc(names, r.Coordinators,
		func(name string, c Certified) bool { return c.Name == name }) {
		return nil, fmt.Errorf("it does not certify exactly the coordinators %v, in this order", names)
	}
	for _, c := range r.Coordinators {
		if err := CheckRenewal(roots.Present(), c, coordinators[c.Name], now); err != nil {
			return nil, fmt.Errorf("coordinator %s: %w", c.Name, err)
		}
	}
	return roots.Present(), nil
}

// CheckRenewal checks that the root certified, at that time, a coordinator's name with its present
// keys: its own key by the chain, and its issuer's by the constrained issuing certificate.
func CheckRenewal(root *x509.Certificate, c Certified, keys Keys, now time.Time) error {
	id, err := seal.VerifyChain(c.Chain, root, now)
	if err != nil {
		return err
	}
	if id.Role != seal.RoleCoordinator || id.Name != c.Name || !bytes.Equal(id.Key, keys.Key) {
		return fmt.Errorf("its certificate is of %s %s, or for another key than it asked with: %w",
			id.Role, id.Name, seal.ErrRole)
	}
	if len(c.Chain) != 1 {
		return fmt.Errorf("its chain has %d certificates: %w", len(c.Chain), seal.ErrForeign)
	}
	issues, err := seal.VerifyIssuer(c.Issuer, root, now)
	if err != nil {
		return fmt.Errorf("its issuing certificate: %w", err)
	}
	if keys.Issuer != nil && !bytes.Equal(issues, keys.Issuer) || bytes.Equal(issues, keys.Key) {
		return fmt.Errorf("its issuing certificate is for another key than it asked with: %w",
			seal.ErrRole)
	}
	return nil
}

// CheckOfficer checks that the root admitted an officer's key, which was never known before,
// optionally in place of one that counts. officers holds all known keys, with true for those that
// count.
func CheckOfficer(root *x509.Certificate, r *OfficerAdmitted, officers map[[32]byte]bool) error {
	counts, known := officers[r.Key]
	switch {
	case counts:
		return fmt.Errorf("officer's key %x counts already", r.Key)
	case known:
		return fmt.Errorf("officer's key %x was replaced, for good", r.Key)
	case r.Key == [32]byte{}:
		return errors.New("no officer's key is named")
	case r.Replaces != [32]byte{} && !officers[r.Replaces]:
		return fmt.Errorf("officer's key %x does not count, so it cannot be replaced", r.Replaces)
	}
	return seal.VerifyOfficer(root, r.Key, r.Replaces, r.Name, r.Signature)
}

// Issued returns the public keys in a coordinator's certificates. The issuing certificate may be
// absent.
func Issued(chain [][]byte, issuer []byte) (Keys, error) {
	if len(chain) == 0 {
		return Keys{}, errors.New("no certificate")
	}
	own, err := publicKey(chain[0])
	if err != nil || len(issuer) == 0 {
		return Keys{Key: own}, err
	}
	issues, err := publicKey(issuer)
	return Keys{own, issues}, err
}

func publicKey(der []byte) (ed25519.PublicKey, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	key, ok := cert.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%s has no Ed25519 key", cert.Subject.CommonName)
	}
	return key, nil
}

func (h *history) rotateRoot(r *RootRotated) error {
	coordinators := map[string]Keys{}
	for name, chain := range h.voters {
		keys, err := Issued(chain, h.issuers[name])
		if err != nil {
			return err
		}
		coordinators[name] = keys
	}
	next, err := CheckRotation(h.root, r, coordinators)
	if err != nil {
		return fmt.Errorf("the root was rotated: %w", err)
	}
	for _, c := range r.Coordinators {
		h.voters[c.Name], h.issuers[c.Name] = c.Chain, c.Issuer
	}
	if r.Retired {
		h.retireRoot()
	}
	h.root = next
	h.roots = append(h.roots, RootReport{Fingerprint: seal.Fingerprint(next.Raw)})
	return nil
}

// retireRoot voids the present root for people and nodes, and all unused tokens.
func (h *history) retireRoot() {
	h.roots[len(h.roots)-1].Retired = true
	for _, t := range h.tokens {
		if t.left > 0 {
			t.revoked = true
		}
	}
}

func (h *history) renew(r *CoordinatorRenewed) error {
	chain, ok := h.voters[r.Name]
	if !ok {
		return fmt.Errorf("%s got new certificates, but is not a coordinator", r.Name)
	}
	keys, err := Issued(chain, h.issuers[r.Name])
	if err != nil {
		return err
	}
	if err := CheckRenewal(h.root, r.Certified, keys, time.UnixMilli(r.TimeMS)); err != nil {
		return fmt.Errorf("coordinator %s got new certificates: %w", r.Name, err)
	}
	if h.revokedCerts[seal.Fingerprint(r.Chain[0])] || h.revokedCerts[seal.Fingerprint(r.Issuer)] {
		return fmt.Errorf("coordinator %s got new certificates, one of which was revoked before", r.Name)
	}
	h.revokeReplaced(r.Name, r.Certified)
	h.voters[r.Name], h.issuers[r.Name] = r.Chain, r.Issuer
	return nil
}

// revokeReplaced revokes the certificates that a renewal replaces, as a removal does.
func (h *history) revokeReplaced(name string, by Certified) {
	if old := h.voters[name][0]; !bytes.Equal(old, by.Chain[0]) {
		h.revokedCerts[seal.Fingerprint(old)] = true
	}
	if old := h.issuers[name]; len(old) > 0 && !bytes.Equal(old, by.Issuer) {
		h.revokedCerts[seal.Fingerprint(old)] = true
	}
}

func (h *history) admitOfficer(r *OfficerAdmitted) error {
	if err := CheckOfficer(h.root, r, h.officers); err != nil {
		return fmt.Errorf("an officer was admitted: %w", err)
	}
	if r.Replaces != [32]byte{} {
		h.officers[r.Replaces] = false
	}
	h.officers[r.Key] = true
	return nil
}

// countedOfficers returns the sorted fingerprints of the officers' keys that count, without
// those of revoked officers.
func (h *history) countedOfficers() []string {
	out := []string{}
	for key, counts := range h.officers {
		if counts && !h.keyRevoked(key) {
			out = append(out, hex.EncodeToString(key[:]))
		}
	}
	slices.Sort(out)
	return out
}

// RootReport is one of a federation's roots.
type RootReport struct {
	Fingerprint string `json:"fingerprint"`
	Retired     bool   `json:"retired"`
}
