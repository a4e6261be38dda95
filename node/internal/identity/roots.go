package identity

import (
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

const rootsFile = "roots"

// Roots stores the root certificates that the node has received since it enrolled. Each root is
// certified by its predecessor. Coordinators present all roots in every TLS handshake, so the node
// can catch up on several key rotations at once. The node trusts only the newest root. An older
// root key therefore cannot be used to make the node switch back.
type Roots struct {
	file sealedfile.Mirrored
	log  *slog.Logger

	mu    sync.Mutex // guards the fields below
	roots seal.Lineage
	// `lost` is non-nil if the saved root certificates are damaged; see Identity.LostTrust.
	lost error
}

// openRoots loads the root certificates that the node has received since enrolment.
func openRoots(
	dir string, enrolled *x509.Certificate, box *seal.Box, log *slog.Logger,
) (*Roots, error) {
	b := &Roots{file: sealedfile.MirroredIn(dir, rootsFile, box), log: log,
		roots: seal.LineageFrom(enrolled)}
	plain, ok, lost, err := readTrustFile(b.file)
	if err != nil || !ok {
		b.lost = lost
		return b, err
	}
	r := canon.NewReader(plain)
	certificates := [][]byte{}
	for n := r.Len(1); len(certificates) < n && r.Err() == nil; {
		certificates = append(certificates, r.Bytes())
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("roots %s: %w", b.file.Path(), err)
	}
	known, err := seal.Recall(certificates...)
	if err != nil {
		return nil, fmt.Errorf("roots %s: %w", b.file.Path(), err)
	}
	if _, ok := known.Find(seal.Fingerprint(enrolled.Raw)); ok {
		// Use the saved root certificates only if they include the one from the node's latest
		// enrolment. Otherwise they are left over from an earlier enrolment.
		b.roots = known
	}
	return b, nil
}

// current returns the newest root certificate.
func (b *Roots) current() *x509.Certificate {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.roots.Present()
}

// Lineage returns the current root certificate and all earlier ones that the node has saved.
func (b *Roots) Lineage() seal.Lineage {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.roots
}

// Knows reports whether a fingerprint belongs to the current root certificate or an earlier one.
func (b *Roots) Knows(fingerprint string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, ok := b.roots.Find(fingerprint)
	return ok
}

// Learn saves any new root certificates that a coordinator presented. The caller must have verified
// that coordinator's certificate.
func (b *Roots) Learn(shown []*x509.Certificate, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	next := b.roots.Learn(shown, now)
	if next.Len() == b.roots.Len() {
		return
	}
	// If the saved root certificates were lost, replacing them on disk requires a new join token.
	// Until then, keep the newly received certificates only in memory. The node needs them to
	// connect and report the loss.
	if b.lost != nil {
		b.roots = next
		return
	}
	if err := b.save(next); err != nil {
		b.log.Error("failed to save the new root certificate",
			"root", seal.Fingerprint(next.Present().Raw), "error", err)
		return // Saving is retried at the next TLS handshake.
	}
	b.log.Warn("the federation has a new root certificate, signed by the old one",
		"was", seal.Fingerprint(b.roots.Present().Raw), "is", seal.Fingerprint(next.Present().Raw))
	b.roots = next
}

// Recover replaces lost root certificates with the given ones. These are trusted because the node
// owner has supplied a new join token. Recover does nothing if no root certificates were lost.
func (b *Roots) Recover(roots seal.Lineage) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lost == nil {
		return nil
	}
	if err := b.save(roots); err != nil {
		return err
	}
	b.roots, b.lost = roots, nil
	sealedfile.RecordRepair(b.file.Dir, rootsFile, "recovered with a new token")
	return nil
}

func (b *Roots) save(roots seal.Lineage) error {
	var w canon.Writer
	certificates := roots.Row()
	w.Uint(uint64(len(certificates)))
	for _, c := range certificates {
		w.Bytes(c)
	}
	return b.file.Write(w.Buf)
}
