package seal

import (
	"cmp"
	"crypto/ed25519"
	"crypto/x509"
	"fmt"

	"choir.example/internal/encoding/canon"

	"filippo.io/age"
)

// rootWorkFactor is the scrypt work factor for the passphrase of a root key file. With N = 2^18,
// each guess takes about a second.
const rootWorkFactor = 18

// WriteRootKey writes the root key and certificate to a file with mode 0600, encrypted with a
// passphrase in the age format. The operator must keep the file safe, because anyone who can
// decrypt it can issue any certificate. work is the scrypt work factor (log2 of N), from 1 to 18; 0
// means 18. Only tests should use less than 18.
func WriteRootKey(path string, root *Root, passphrase string, work int) error {
	to, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return fmt.Errorf("write root key %s: %w", path, err)
	}
	to.SetWorkFactor(cmp.Or(work, rootWorkFactor))
	var w canon.Writer
	w.Bytes(root.cert.Raw)
	w.Fixed(root.key.Seed())
	wrapped, err := wrap(w.Buf, to)
	if err != nil {
		return fmt.Errorf("write root key %s: %w", path, err)
	}
	return WriteFile(path, wrapped)
}

// ReadRootKey reads a file written by WriteRootKey. The error wraps ErrSealed if the passphrase is
// wrong or the file is damaged.
func ReadRootKey(path, passphrase string) (*Root, error) {
	wrapped, err := ReadPrivate(path)
	if err != nil {
		return nil, fmt.Errorf("read root key: %w", err)
	}
	id, err := age.NewScryptIdentity(passphrase)
	if err != nil {
		return nil, fmt.Errorf("read root key %s: %w", path, err)
	}
	id.SetMaxWorkFactor(rootWorkFactor)
	plain, err := unwrap(wrapped, id)
	if err != nil {
		return nil, fmt.Errorf("read root key %s: the passphrase is wrong or the file is damaged: %w",
			path, ErrSealed)
	}
	r := canon.NewReader(plain)
	der, seed := r.Bytes(), r.Fixed(ed25519.SeedSize)
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("read root key %s: %w", path, err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("read root key %s: %w", path, err)
	}
	key := ed25519.NewKeyFromSeed(seed)
	if !key.Public().(ed25519.PublicKey).Equal(cert.PublicKey) {
		return nil, fmt.Errorf("read root key %s: the certificate does not match the private key", path)
	}
	return &Root{key, cert}, nil
}
