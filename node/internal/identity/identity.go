// Package identity is what a node knows about itself and whom it trusts: its key and certificate,
// the federation's roots, the roster of coordinators, the officers' keys and the time. All of it is
// kept in sealed files of the node's directory.
//
// The package verifies what it is shown and calls nobody. Package membership asks the coordinators.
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

// Identity is the node's membership in its federation, kept sealed. The key is saved before it is
// certified, so that a token can be used again if its answer was lost.
type Identity struct {
	Name      string
	Key       ed25519.PrivateKey
	Chain     [][]byte // empty until enrolled
	Root      *x509.Certificate
	Addresses []string // of coordinators

	Roster *Roster // trusted coordinators; not in the file, like the next fields
	Roots  *Roots  // newer roots
	Clock  *Clock
	// cache of verified coordinators; nil: no cache
	verified *seal.Known
}

// File is the name of the identity in a node's directory.
const File = "identity"

// Exists reports whether a directory may have an identity. It needs no key.
func Exists(dir string) bool { return sealedfile.Mirrored{Dir: dir, Name: File}.Exists() }

// Public returns the node's public key.
func (id *Identity) Public() ed25519.PublicKey { return id.Key.Public().(ed25519.PublicKey) }

// Save writes the identity, without what it has learnt.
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

// Load returns nil if there is no identity.
func Load(dir string, box *seal.Box) (*Identity, error) {
	b, found, err := sealedfile.Mirrored{Dir: dir, Name: File, Box: box, Private: true}.Read()
	switch {
	case errors.Is(err, sealedfile.ErrLost):
		return nil, fmt.Errorf("identity in %s: %w: it is damaged, or was sealed under other keys "+
			"than those beside it; put back a copy of %s, or start again with an empty directory, "+
			"another name and a new token, and restore a data backup", dir, seal.ErrSealed,
			filepath.Join(dir, File))
	case err != nil:
		return nil, fmt.Errorf("read identity: %w", err)
	case !found:
		return nil, nil
	}
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != 1 {
		return nil, fmt.Errorf("identity in %s: unknown version %d", dir, v)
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

// CheckName checks that a directory belongs to the configured node.
func (id *Identity) CheckName(dir, name string) error {
	if id.Name != name {
		return fmt.Errorf("directory %s belongs to node %s, not %s; use that name or another directory",
			dir, id.Name, name)
	}
	return nil
}

// OpenTrust reads the roster and the roots that an enrolled node has learnt.
func (id *Identity) OpenTrust(dir string, box *seal.Box, log *slog.Logger) (err error) {
	id.verified = &seal.Known{}
	if id.Roster, err = openRoster(dir, box); err != nil {
		return err
	}
	if id.Roots, err = openRoots(dir, id.Root, box, log); err != nil {
		return err
	}
	// Without its roots the node takes no roster either: a replaced root could sign a restore.
	id.Roster.lost = cmp.Or(id.Roster.lost, id.Roots.lost)
	return nil
}

// OpenClock gives the identity its clock. machine is the machine's own.
func (id *Identity) OpenClock(dir string, box *seal.Box, machine func() time.Time) error {
	id.Clock = newClock(machine, Issued(id.Chain))
	return id.Clock.persistIn(dir, box)
}
