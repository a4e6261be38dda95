package client

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strings"

	"choir.example/internal/usererr"
)

// KeyFingerprint returns the fingerprint of a public key, in the format that `choir coordinator
// --join` prints.
func KeyFingerprint(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:])
}

// CertificatePath returns the path of the certificate for a request file: the same path with the
// extension .crt.
func CertificatePath(request string) string {
	return strings.TrimSuffix(request, filepath.Ext(request)) + ".crt"
}

// ReadRequest reads a certificate signing request and verifies its signature, which proves that the
// requester holds the private key.
func ReadRequest(path string) (name string, key ed25519.PublicKey, err error) {
	der, err := ReadPEM(path, "CERTIFICATE REQUEST")
	if err != nil {
		return "", nil, usererr.FileError("request", err)
	}
	req, err := x509.ParseCertificateRequest(der[0])
	if err == nil {
		err = req.CheckSignature()
	}
	if err != nil {
		return "", nil, fmt.Errorf("request %s: %w", path, err)
	}
	key, ok := req.PublicKey.(ed25519.PublicKey)
	if !ok {
		return "", nil, fmt.Errorf("request %s has a key of type %T; expected Ed25519",
			path, req.PublicKey)
	}
	return req.Subject.CommonName, key, nil
}
