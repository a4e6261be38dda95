package client

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/privacy/seal"
)

// SaveIssued stores a certificate in the context directory from which it was issued, so that `choir
// credential list` can show it.
func SaveIssued(dir string, der []byte) error {
	sub := filepath.Join(dir, "issued")
	if err := os.MkdirAll(sub, 0o700); err != nil {
		return fmt.Errorf("save the certificate: %w", err)
	}
	return WritePEM(filepath.Join(sub, seal.Fingerprint(der)+".crt"), "CERTIFICATE", der)
}

// MarkRevoked records in the context directory that the user has revoked a certificate, so that
// `choir credential list` can show it as revoked.
func MarkRevoked(dir, fingerprint string) error {
	sub := filepath.Join(dir, "issued")
	if err := os.MkdirAll(sub, 0o700); err != nil {
		return fmt.Errorf("record the revocation: %w", err)
	}
	return seal.WriteFile(filepath.Join(sub, fingerprint+".revoked"), nil)
}

// IsMarkedRevoked reports whether the context directory records that the user has revoked the
// certificate.
func IsMarkedRevoked(dir, fingerprint string) bool {
	_, err := os.Lstat(filepath.Join(dir, "issued", fingerprint+".revoked"))
	return err == nil
}

// FindCertificate returns the certificate with the given fingerprint if it belongs to this context
// or was issued from it. Otherwise it returns nil.
func FindCertificate(dir, fingerprint string) []byte {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.crt")) // Glob fails only on a malformed pattern
	for _, path := range append(paths, filepath.Join(dir, "issued", fingerprint+".crt")) {
		if der, err := ReadPEM(path, "CERTIFICATE"); err == nil &&
			seal.Fingerprint(der[0]) == fingerprint {
			return der[0]
		}
	}
	return nil
}

// Issued reads the certificates that SaveIssued stored.
func Issued(dir string) ([]*x509.Certificate, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "issued", "*.crt"))
	if err != nil {
		return nil, err
	}
	var out []*x509.Certificate
	for _, path := range paths {
		der, err := ReadPEM(path, "CERTIFICATE")
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		cert, err := x509.ParseCertificate(der[0])
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		out = append(out, cert)
	}
	return out, nil
}
