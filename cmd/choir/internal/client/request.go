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

// KeyFingerprint is the fingerprint of a public key, as choir coordinator --join prints it.
func KeyFingerprint(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:])
}

// CertificatePath returns where the certificate for a request is written: beside it, as .crt.
func CertificatePath(request string) string {
	return strings.TrimSuffix(request, filepath.Ext(request)) + ".crt"
}

// ReadRequest reads a certificate request and checks that its maker has the key.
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
		return "", nil, fmt.Errorf("request %s is for a %T, want Ed25519", path, req.PublicKey)
	}
	return req.Subject.CommonName, key, nil
}
