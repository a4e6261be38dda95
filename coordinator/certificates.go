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

// certificates holds this coordinator's identity certificate and issuing certificate, both signed
// by the same root. The two keys never change. A root rotation or a renewal replaces all
// certificates together.
type certificates struct {
	root       *x509.Certificate
	credential *seal.Credential
	issuer     *seal.Issuer
	// since is the roster version that introduced these certificates. It is 0 for the certificates
	// that were issued when the coordinator bootstrapped or joined the cluster.
	since   uint64
	expires time.Time // earliest expiry time of the two certificates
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

// key returns this coordinator's private identity key.
func (p *certificates) key() ed25519.PrivateKey { return p.credential.Key }

// syncIdentity watches the replicated state for changes to this coordinator's certificates or
// address, and installs the new values. It updates the disk first, and then memory.
func (c *Coordinator) syncIdentity(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		s := c.replica.State()
		if err := cmp.Or(c.syncIdentityOnce(s), c.saveAddress(s)); err != nil {
			c.deps.Log.Error("cannot install the new certificates or address; retrying", "error", err)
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
		return nil // nothing new; during log replay the state may hold older certificates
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
	c.peers.CloseExcept(nil) // reconnect to peers with the new certificates
	c.deps.Log.Info("this coordinator's certificates were replaced", "root",
		seal.Fingerprint(root.Raw), "expires", next.expires)
	return nil
}

// save writes the certificates to the identity file.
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
// holds for it. The issuing certificate is compared only if the state holds one.
func (c *Coordinator) usesAgreedCertificates(s *state.State) bool {
	v, ok := s.Coordinator(c.cfg.Name)
	own := c.certificates.Load()
	return ok && slices.EqualFunc(v.Chain, own.credential.Chain, bytes.Equal) &&
		(len(v.Issuer) == 0 || bytes.Equal(v.Issuer, own.issuer.Certificate))
}

// isSelf reports whether a roster entry belongs to this coordinator. It compares keys, because
// another coordinator may have reused the name.
func (c *Coordinator) isSelf(v state.Coordinator) bool {
	return certifies(v.Chain, c.certificates.Load().key().Public().(ed25519.PublicKey))
}

// ownChain returns this coordinator's certificate chain, followed by the roots' cross-certificates,
// for inclusion in signed responses.
func (c *Coordinator) ownChain() [][]byte {
	return append(slices.Clone(c.certificates.Load().credential.Chain), c.replica.State().Crosses()...)
}
