package audit

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"
)

// domainRoster is the domain separation string for signatures over rosters.
const domainRoster = "choir/roster/v1"

// Roster is the list of current coordinators, signed by a majority of them. A certificate from the
// root shows only that its holder was a coordinator at some time. The roster shows who is a
// coordinator now.
type Roster struct {
	Cluster string
	// Version is the Raft log index of the last approval or removal of a coordinator. It is 1 for
	// the initial roster.
	Version      uint64
	Coordinators []Coordinator // sorted by name
	Signatures   []Signature   // sorted by signer
}

// Message returns the bytes that coordinators sign.
func (r Roster) Message() []byte {
	var w canon.Writer
	r.body(&writer{&w})
	return w.Buf
}

func (r *Roster) body(v visitor) {
	v.str(&r.Cluster)
	v.uint(&r.Version)
	list(v, &r.Coordinators, func(c *Coordinator) { c.visit(v) })
}

func (r *Roster) visit(v visitor) {
	r.body(v)
	list(v, &r.Signatures, func(s *Signature) {
		v.str(&s.Signer)
		v.bytes(&s.Signature)
	})
}

// Sign returns a coordinator's signature over the roster.
func (r Roster) Sign(name string, key ed25519.PrivateKey) Signature {
	return Signature{Signer: name, Signature: seal.Sign(key, domainRoster, r.Message())}
}

// Encode returns the roster's canonical encoding.
func (r Roster) Encode() []byte { return encode(&r) }

// DecodeRoster decodes the output of Roster.Encode. It does not verify the signatures.
func DecodeRoster(b []byte) (Roster, error) {
	var r Roster
	err := decode("roster", b, &r)
	return r, err
}

// Find returns the coordinator with the given name, and whether the roster lists it.
func (r Roster) Find(name string) (Coordinator, bool) {
	i := slices.IndexFunc(r.Coordinators, func(c Coordinator) bool { return c.Name == name })
	if i < 0 {
		return Coordinator{}, false
	}
	return r.Coordinators[i], true
}

// Lists reports whether the roster contains the named coordinator with this key. It compares keys
// rather than certificates, because certificates change when they are renewed or the root is
// rotated.
func (r Roster) Lists(name string, key ed25519.PublicKey) bool {
	c, ok := r.Find(name)
	if !ok || len(c.Chain) == 0 {
		return false
	}
	own, err := publicKey(c.Chain[0])
	return err == nil && own.Equal(key)
}

// Verify checks that the roster belongs to the root's federation, and that a majority of the listed
// coordinators signed it. The signers' certificates must have been issued by the root and be valid
// at the given time.
//
// This is not enough to replace an older roster, because a removed coordinator can still sign a
// roster that lists only itself. The caller must also check that the new roster has a higher
// version, and that a majority of the old roster signed it (see SignedByMajorityOf).
func (r Roster) Verify(root *x509.Certificate, now time.Time) error {
	switch {
	case r.Cluster != root.Subject.CommonName:
		return fmt.Errorf("the roster belongs to federation %q, not %q",
			r.Cluster, root.Subject.CommonName)
	case !ascending(r.Coordinators, func(c Coordinator) string { return c.Name }):
		return errors.New("roster: the coordinators are not sorted or contain duplicates")
	case !ascending(r.Signatures, func(s Signature) string { return s.Signer }):
		return errors.New("roster: the signers are not sorted or contain duplicates")
	}
	message := r.Message()
	for _, sig := range r.Signatures {
		if err := r.checkSigner(sig, domainRoster, message, root, now); err != nil {
			return fmt.Errorf("roster: signature of %s: %w", sig.Signer, err)
		}
	}
	if !r.SignedByMajorityOf(r) {
		return fmt.Errorf("roster: %d of %d coordinators signed, but a majority is %d", len(r.Signatures),
			len(r.Coordinators), len(r.Coordinators)/2+1)
	}
	return nil
}

// checkSigner verifies one signature in the given signature domain, using the signer's certificate
// from the roster.
func (r Roster) checkSigner(
	sig Signature, domain string, message []byte, root *x509.Certificate, now time.Time,
) error {
	c, ok := r.Find(sig.Signer)
	if !ok {
		return errors.New("the signer is not in the roster")
	}
	id, err := seal.VerifyChain(c.Chain, root, now)
	switch {
	case err != nil:
		return err
	case id.Role != seal.RoleCoordinator || id.Name != c.Name:
		return fmt.Errorf("the signer's certificate was issued to %s %s: %w",
			id.Role, id.Name, seal.ErrRole)
	case !seal.Verify(id.Key, domain, message, sig.Signature):
		return seal.ErrSignature
	}
	return nil
}

// SignedByMajorityOf reports whether r was signed by a majority of the coordinators in another
// roster (`held`). A signer counts only if it has the same public key in both rosters. The
// signatures themselves are not verified; use Verify for that.
func (r Roster) SignedByMajorityOf(held Roster) bool {
	n := 0
	for _, sig := range r.Signatures {
		c, _ := r.Find(sig.Signer)
		if len(c.Chain) == 0 {
			continue
		}
		if key, err := publicKey(c.Chain[0]); err == nil && held.Lists(sig.Signer, key) {
			n++
		}
	}
	return n > len(held.Coordinators)/2
}
