package seal

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"

	"choir.example/internal/encoding/canon"
)

// A certificate alone does not make someone a privacy officer. The officer's key must also be
// recorded, either when the federation is created (in the genesis record) or later in a statement
// signed by the root key. An attacker who later obtains the root key therefore cannot act as an
// officer without leaving a record.

const domainOfficer = "choir/officer/v1"

// KeyFingerprint returns the SHA-256 of a public key.
func KeyFingerprint(key ed25519.PublicKey) [32]byte { return sha256.Sum256(key) }

func admissionMessage(cluster string, key, replaces [32]byte, name string) []byte {
	var w canon.Writer
	w.String(cluster)
	w.Fixed(key[:])
	w.Fixed(replaces[:])
	w.String(name)
	return w.Buf
}

// AdmitOfficer signs a statement that makes someone a privacy officer. `key` is the fingerprint of
// the new officer's key. If `replaces` is not zero, the statement also retires the officer key with
// that fingerprint.
func (r *Root) AdmitOfficer(key, replaces [32]byte, name string) []byte {
	return Sign(r.key, domainOfficer, admissionMessage(r.cert.Subject.CommonName, key, replaces, name))
}

// VerifyOfficer verifies a signature made by Root.AdmitOfficer.
func VerifyOfficer(
	root *x509.Certificate, key, replaces [32]byte, name string, signature []byte,
) error {
	by, ok := root.PublicKey.(ed25519.PublicKey)
	if err := checkNames(root.Subject.CommonName, RoleOfficer, name); err != nil {
		return err
	}
	if !ok || !Verify(by, domainOfficer, admissionMessage(root.Subject.CommonName, key,
		replaces, name),
		signature) {
		return fmt.Errorf("verify the root key's signature that admits officer %s: %w",
			name, ErrSignature)
	}
	return nil
}
