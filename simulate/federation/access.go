package federation

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"time"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Root returns the federation's root certificate.
func (f *Federation) Root() *x509.Certificate { return f.root }

// Addresses returns the addresses of the initial coordinators.
func (f *Federation) Addresses() []string {
	var out []string
	for _, v := range f.voters {
		out = append(out, v.Address)
	}
	return out
}

// Credential issues a credential for a person, signed by the root. If the person is a privacy
// officer, it also registers the officer's key with the federation.
func (f *Federation) Credential(role seal.Role, name string) (*seal.Credential, error) {
	c, err := f.issueKey(role, name)
	if err != nil || role != seal.RoleOfficer {
		return c, err
	}
	key := seal.KeyFingerprint(c.Key.Public().(ed25519.PublicKey))
	ctx, cancel := context.WithTimeout(context.Background(), admitTimeout)
	defer cancel()
	_, err = f.Operator().AdmitOfficer(ctx, &choirv1.AdmitOfficerRequest{
		Key: key[:], Name: name, Signature: f.authority.AdmitOfficer(key, [32]byte{}, name),
	})
	return c, err
}

// admitTimeout is the timeout for admitting an officer.
const admitTimeout = 20 * time.Second
