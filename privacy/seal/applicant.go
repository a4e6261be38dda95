package seal

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net/url"
)

// ApplicantTLS returns the TLS configuration with which a machine listens while it waits to become
// a coordinator. Its self-signed certificate grants nothing. The handshake only proves that the
// machine holds the key in its join request.
func ApplicantTLS(key ed25519.PrivateKey, protos []string) (*tls.Config, error) {
	// The URI tells a client that no proxy has replaced the certificate.
	template := &x509.Certificate{SerialNumber: big.NewInt(1),
		URIs: []*url.URL{{Scheme: "choir", Host: "applicant"}}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create the applicant's certificate: %w", err)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: protos, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
	}, nil
}

// ProbeTLS returns the TLS configuration for a client that checks an applicant's address. The
// handshake succeeds only if the server holds the given key.
func ProbeTLS(key ed25519.PublicKey, proto string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{proto},
		// Skip the standard verification. VerifyConnection compares the key instead.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			switch {
			case !key.Equal(cs.PeerCertificates[0].PublicKey):
				return errors.New("the server there has a different key")
			case cs.NegotiatedProtocol != proto:
				return fmt.Errorf("the server does not support the protocol %s", proto)
			}
			return nil
		},
	}
}
