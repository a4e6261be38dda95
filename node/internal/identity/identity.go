// Package identity stores a node's own identity and its trust state: its key and certificate, the
// federation's root certificates, the roster of coordinators, the officers' keys and the clock. All
// of these are kept in encrypted files in the node's directory. Load reads an Identity.
//
// The package verifies the data that it is given and makes no network calls. Package membership
// contacts the coordinators.
package identity

import (
	"cmp"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// Identity holds the node's credentials in its federation. It is stored encrypted.
//
// The node saves its private key before it requests a certificate. If the response is lost, the
// node can therefore retry with the same key and join token.
type Identity struct {
	Name      string
	Key       ed25519.PrivateKey
	Chain     [][]byte // certificate chain; empty until the node has enrolled
	Root      *x509.Certificate
	Addresses []string // coordinator addresses

	// Roster lists the trusted coordinators. Roster, Roots and Clock are stored in their own files,
	// not in the identity file.
	Roster *Roster
	Roots  *Roots // root certificates received since enrolment
	Clock  *Clock
	// verified caches verified coordinator certificates. If it is nil, nothing is cached.
	verified *seal.Known
}

// File is the name of the identity file in a node's directory.
const File = "identity"

// Exists reports whether a directory has an identity file. It does not decrypt or validate the
// file.
func Exists(dir string) bool { return sealedfile.Mirrored{Dir: dir, Name: File}.Exists() }

// Public returns the node's public key.
func (id *Identity) Public() ed25519.PublicKey { return id.Key.Public().(ed25519.PublicKey) }

// Save writes the identity file. It does not include Roster, Roots and Clock, which have their own
// files.
func (id *Identity) Save(dir string, box *seal.Box) error {
	var w canon.Writer
	w.Uint(1)
	w.String(id.Name)
	w.Bytes(id.Key.Seed())
	w.Uint(uint64(len(id.Chain)))
	for _, c := range id.Chain {
		w.Bytes(c)
	}
	if id.Root != nil {
		w.Bytes(id.Root.Raw)
	} else {
		w.Bytes(nil)
	}
	w.Uint(uint64(len(id.Addresses)))
	for _, a := range id.Addresses {
		w.String(a)
	}
	return sealedfile.MirroredIn(dir, File, box).Write(w.Buf)
}

// Load reads the identity in a node's directory. It returns nil if there is no identity.
func Load(dir string, box *seal.Box) (*Identity, error) {
	b, found, err := sealedfile.Mirrored{Dir: dir, Name: File, Box: box, Private: true}.Read()
	switch {
	case errors.Is(err, sealedfile.ErrLost):
		return nil, fmt.Errorf("identity in %s: %w: the file is damaged or does not match the "+
			"directory's encryption keys; restore a copy of %s; if you have no copy, start again with an "+
			"empty directory, a different name and a new token, and then restore a data backup",
			dir, seal.ErrSealed,
			filepath.Join(dir, File))
	case err != nil:
		return nil, fmt.Errorf("read identity: %w", err)
	case !found:
		return nil, nil
	}
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != 1 {
		return nil, fmt.Errorf("identity in %s: unknown version %d; expected 1", dir, v)
	}
	id := &Identity{Name: r.String()}
	seed := r.Bytes()
	for n := r.Len(1); len(id.Chain) < n && r.Err() == nil; {
		id.Chain = append(id.Chain, r.Bytes())
	}
	root := r.Bytes()
	for n := r.Len(1); len(id.Addresses) < n && r.Err() == nil; {
		id.Addresses = append(id.Addresses, r.String())
	}
	if err := r.Close(); err != nil || len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("identity in %s is malformed", dir)
	}
	id.Key = ed25519.NewKeyFromSeed(seed)
	if len(root) > 0 {
		if id.Root, err = x509.ParseCertificate(root); err != nil {
			return nil, fmt.Errorf("identity in %s: %w", dir, err)
		}
	}
	return id, nil
}

// CheckName returns an error if the identity in dir does not have the configured node name.
func (id *Identity) CheckName(dir, name string) error {
	if id.Name != name {
		return fmt.Errorf("directory %s belongs to node %s, not %s; use that name or another directory",
			dir, id.Name, name)
	}
	return nil
}

// OpenTrust loads the roster and the root certificates that an enrolled node has saved.
func (id *Identity) OpenTrust(dir string, box *seal.Box, log *slog.Logger) (err error) {
	id.verified = &seal.Known{}
	if id.Roster, err = openRoster(dir, box); err != nil {
		return err
	}
	if id.Roots, err = openRoots(dir, id.Root, box, log); err != nil {
		return err
	}
	// If the saved root certificates are lost, treat the roster as lost too. Otherwise the node
	// would fall back to the root certificate from its enrolment, which may be outdated. Anyone
	// with that old root key could then give the node a false roster, by signing a claim that the
	// coordinators were restored from backup.
	id.Roster.lost = cmp.Or(id.Roster.lost, id.Roots.lost)
	return nil
}

// OpenClock initialises id.Clock. The `machine` callback returns the system time.
func (id *Identity) OpenClock(dir string, box *seal.Box, machine func() time.Time) error {
	id.Clock = newClock(machine, Issued(id.Chain))
	return id.Clock.persistIn(dir, box)
}
