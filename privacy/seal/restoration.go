package seal

import (
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
)

const domainRestore = "choir/restore/v1"

// SignRestoration signs the statement that a new coordinator, restored from a backup, replaces all
// previous coordinators. The statement must name the federation.
func (r *Root) SignRestoration(statement []byte) []byte {
	return Sign(r.key, domainRestore, statement)
}

// VerifyRestoration verifies a signature made by Root.SignRestoration.
func VerifyRestoration(root *x509.Certificate, statement, signature []byte) error {
	by, ok := root.PublicKey.(ed25519.PublicKey)
	if !ok || !Verify(by, domainRestore, statement, signature) {
		return fmt.Errorf("verify the root's approval of the restore: %w", ErrSignature)
	}
	return nil
}
