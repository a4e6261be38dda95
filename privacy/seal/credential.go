package seal

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/internal/encoding/canon"
)

// Credential is a certificate chain, leaf first and without the root, with its private key.
type Credential struct {
	Chain [][]byte
	Key   ed25519.PrivateKey
}

func (c *Credential) tls(extra ...[]byte) tls.Certificate {
	return tls.Certificate{Certificate: append(append([][]byte(nil), c.Chain...), extra...),
		PrivateKey: c.Key}
}

// check returns an error if the private key does not match the leaf certificate.
func (c *Credential) check() error {
	if len(c.Key) != ed25519.PrivateKeySize || len(c.Chain) == 0 {
		return errors.New("the credential has no key or no certificate")
	}
	leaf, err := x509.ParseCertificate(c.Chain[0])
	if err != nil {
		return err
	}
	if !c.Key.Public().(ed25519.PublicKey).Equal(leaf.PublicKey) {
		return errors.New("the certificate does not match the private key")
	}
	return nil
}

// credentialFile is the name of the file that stores a Credential. The same string is used to
// derive the file's encryption key (see Box.Sub), and as the associated data of the encryption.
const credentialFile = "credential"

// Save encrypts the credential with box, and writes it to a file with mode 0600 in dir.
func (c *Credential) Save(dir string, box *Box) error {
	if err := c.check(); err != nil {
		return fmt.Errorf("save credential: %w", err)
	}
	var w canon.Writer
	w.Uint(uint64(len(c.Chain)))
	for _, der := range c.Chain {
		w.Bytes(der)
	}
	w.Fixed(c.Key.Seed())
	return WriteFile(filepath.Join(dir, credentialFile),
		box.Sub(credentialFile).Seal([]byte(credentialFile), w.Buf))
}

// LoadCredential reads a credential that Save wrote. The error wraps os.ErrNotExist if there is
// none. It does not check the validity period; VerifyChain does.
func LoadCredential(dir string, box *Box) (*Credential, error) {
	path := filepath.Join(dir, credentialFile)
	sealed, err := ReadPrivate(path)
	if err != nil {
		return nil, fmt.Errorf("load credential: %w", err)
	}
	plain, err := box.Sub(credentialFile).Open([]byte(credentialFile), sealed)
	if err != nil {
		return nil, fmt.Errorf("load credential %s: %w", path, err)
	}
	c := &Credential{}
	r := canon.NewReader(plain)
	for n := r.Len(1); len(c.Chain) < n && r.Err() == nil; {
		c.Chain = append(c.Chain, r.Bytes())
	}
	seed := r.Fixed(ed25519.SeedSize)
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("load credential %s: %w", path, err)
	}
	c.Key = ed25519.NewKeyFromSeed(seed)
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("load credential %s: %w", path, err)
	}
	return c, nil
}
