package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	"choir.example/privacy/seal"
)

// certificates are what this coordinator shows to others: certificates, by one root, for the two
// keys that it keeps for life. Rotating the root or renewing replaces all of them together.
type certificates struct {
	root       *x509.Certificate
	credential *seal.Credential
	issuer     *seal.Issuer
	// version of the voter list that brought them; 0 for those of the founding or of joining
	since   uint64
	expires time.Time // when the first of them ends
}

func newCertificates(
	root *x509.Certificate, credential *seal.Credential, issuer *seal.Issuer, since uint64,
) (*certificates, error) {
	p := &certificates{root: root, credential: credential, issuer: issuer, since: since}
	for _, der := range [][]byte{credential.Chain[0], issuer.Certificate} {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		if p.expires.IsZero() || cert.NotAfter.Before(p.expires) {
			p.expires = cert.NotAfter
		}
	}
	return p, nil
}

// key is the identity's private key.
func (p *certificates) key() ed25519.PrivateKey { return p.credential.Key }

// syncIdentity installs the certificates and the address that the federation has agreed on for this
// coordinator whenever they differ from its own: first on disk, then in memory.
func (c *Coordinator) syncIdentity(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		s := c.replica.State()
		if err := cmp.Or(c.syncIdentityOnce(s), c.saveAddress(s)); err != nil {
			c.deps.Log.Error("new certificates or address not installed; trying again", "error", err)
			pause.For(ctx, epochRetry)
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

func (c *Coordinator) syncIdentityOnce(s *state.State) error {
	v, ok := s.Coordinator(c.cfg.Name)
	was := c.certificates.Load()
	if !ok || len(v.Issuer) == 0 || c.usesAgreedCertificates(s) || !c.isSelf(v) ||
		s.RosterVersion() <= was.since {
		return nil // a log that is replayed also holds older certificates
	}
	root, err := seal.ParseRoot(s.Root)
	if err != nil {
		return err
	}
	credential := &seal.Credential{Chain: v.Chain, Key: was.key()}
	next, err := newCertificates(root, credential,
		&seal.Issuer{Certificate: v.Issuer, Key: was.issuer.Key},
		s.RosterVersion())
	if err != nil {
		return err
	}
	if c.onDisk {
		err = c.gate.Write(func() error { return next.save(c.cfg.Dir, c.box) })
	}
	if err != nil {
		return err
	}
	c.certificates.Store(next)
	c.peers.CloseExcept(nil) // calls to peers use the new ones
	c.deps.Log.Info("this coordinator's certificates were replaced", "root",
		seal.Fingerprint(root.Raw), "expires", next.expires)
	return nil
}

// save writes the certificates into the identity's file.
func (p *certificates) save(dir string, box *seal.Box) error {
	return editIdentity(dir, box, func(id *identity) {
		id.Root, id.Chain, id.IssuerCert = p.root.Raw, p.credential.Chain, p.issuer.Certificate
		id.Since = p.since
	})
}

func editIdentity(dir string, box *seal.Box, edit func(*identity)) error {
	id := &identity{}
	path := filepath.Join(dir, identityFile)
	if ok, err := readSealed(path, identityFile, box, id); err != nil || !ok {
		return fmt.Errorf("read %s: %w", path, err)
	}
	edit(id)
	return id.save(dir, box)
}

// usesAgreedCertificates reports whether this coordinator uses the certificates that the state
// holds for it. It is true if the state holds none.
func (c *Coordinator) usesAgreedCertificates(s *state.State) bool {
	v, ok := s.Coordinator(c.cfg.Name)
	own := c.certificates.Load()
	return ok && slices.EqualFunc(v.Chain, own.credential.Chain, bytes.Equal) &&
		(len(v.Issuer) == 0 || bytes.Equal(v.Issuer, own.issuer.Certificate))
}

// isSelf reports whether an entry of the voter list is this coordinator. Another one may have its
// name by now.
func (c *Coordinator) isSelf(v state.Coordinator) bool {
	return certifies(v.Chain, c.certificates.Load().key().Public().(ed25519.PublicKey))
}

// ownChain is this coordinator's certificate chain, as answers carry it.
func (c *Coordinator) ownChain() [][]byte {
	return append(slices.Clone(c.certificates.Load().credential.Chain), c.replica.State().Crosses()...)
}
